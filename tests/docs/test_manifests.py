"""The example manifests agree with each other. tests/e2e/test_job.py runs those of a campaign."""

from pathlib import Path

import yaml

DOCS = Path(__file__).parents[2] / "docs/samples"


def spec(name):
    return yaml.safe_load((DOCS / name).read_text())["spec"]


def test_the_cronjob_starts_the_same_job() -> None:
    assert spec("cronjob.yaml")["jobTemplate"]["spec"] == spec("job.yaml")


def test_a_failed_backup_is_not_retried() -> None:
    """While one node is down, each retry would replace an older backup on the others."""
    assert spec("backup-cronjob.yaml")["jobTemplate"]["spec"]["backoffLimit"] == 0


def test_scheduled_backups_do_not_pile_up() -> None:
    (container,) = spec("backup-cronjob.yaml")["jobTemplate"]["spec"]["template"]["spec"]["containers"]
    assert "--keep=14" in container["args"]
