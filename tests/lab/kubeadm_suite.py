"""kubeadm's own end-to-end suite, which checks what kubeadm should have left in a cluster."""

from pathlib import Path

from tests.lab import minors
from tests.lab.cache import Cache
from tests.lab.host import Done, run
from tests.lab.place import Place

PACKAGE = "k8s.io/kubernetes/test/e2e_kubeadm"
LIMIT = 600


def build(cache: Cache) -> Path:
    """Compile the suite of the minor to which the typical cluster is upgraded."""
    module = minors.USUAL_MODULE

    def make(directory: Path) -> None:
        argv = ["go", "test", "-c", "-vet=off", *minors.FLAGS, "-ldflags", minors.STRIPPED, "-o", directory / "suite"]
        run([*argv, PACKAGE], cwd=module, env=minors.ENVIRONMENT, limit=minors.LIMIT)

    return cache.folder("kubeadm-suite", {"go.mod": (module / "go.mod").read_text()}, make) / "suite"


def run_against(cache: Cache, place: Place) -> Done:
    """Run the suite against the lab's cluster."""
    argv = [build(cache), f"--kubeconfig={place.kubeconfig}", "--ginkgo.no-color"]
    return run(argv, limit=LIMIT, check=False)
