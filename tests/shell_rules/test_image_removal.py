"""An image may be removed only if it is old, unused, and available from a registry outside the node."""

import pytest

DIGEST = "sha256:" + "a" * 64
LISTS = {
    "ctr": (
        "REF TYPE DIGEST\nk8s/a:1 t sha256:a -\nk8s/a@b t sha256:a io.cri-containerd.pinned=pinned\n",
        "CONTAINER IMAGE\nc1 k8s/a:1\n",
    ),
    "crictl": ("ID: sha256:a\nRepoTags: k8s/a:1\nRepoDigests: k8s/a@b\nPinned: true\n", '  "image": "k8s/a:1",\n'),
}


@pytest.fixture(autouse=True)
def _library(shell):
    shell.include("image-removal")


@pytest.mark.parametrize("client", LISTS)
def test_a_failed_list_is_not_taken_for_an_empty_one(shell, client):
    shell.define(f"client={client} endpoint=unix:///none SLOWNESS=2")
    shell.define('run_image_client() { cat /list; record "$1"; }; timeout() { [ "$1" = 60 ] && run_image_client ps; }')
    expected = {"list_images": "sha256:a k8s/a:1 k8s/a@b pinned", "used_images": "k8s/a:1"}
    for function, listed in zip(expected, LISTS[client], strict=True):
        shell.write({"/list": listed})
        done = shell.run(function)
        assert (done.code, done.text) == (0, expected[function])
        assert shell.run(function, failing="*").code == 1


def test_every_name_of_a_superseded_image_is_an_older_release_in_kubeadms_repository(shell):
    old = ["id k8s/etcd:3.5.9-0", "id k8s/etcd:3.4.30-0 k8s/etcd@sha256:a sha256:b"]
    kept = ["k8s/etcd:3.5.10-0", "k8s/etcd:3.6.0-0", "k8s/etcd:3.5.1-mine", "k8s/etcd@sha256:a", "k8s/coredns:v1.0.0"]
    kept += ["k8s/etcd:3.5.9-0 mine/etcd:3.5.9-0", "k8s/etcd:3.5.9-0 k8s/etcd:latest"]
    shell.write({"/list": "\n".join([*old, *(f"id {names}" for names in kept)])})
    done = shell.run("superseded_images 'k8s/etcd k8s/coredns' 'etcd:3.6.5 etcd:3.5.10 etcd:3.7.0' </list")
    assert done.text.splitlines() == old


def test_an_image_is_in_use_under_any_name_or_if_it_is_pinned(shell):
    codes = {"'' id pinned": 0, "'x\nid' id a:1": 0, "a:1 id a:1": 0, "a:1 id a:10": 1, "'' id ''": 1, "pinned id": 1}
    assert {arguments: shell.run(f"is_used {arguments}").code for arguments in codes} == codes


@pytest.mark.parametrize(
    ("image", "evidence"),
    [
        (f"{DIGEST} k8s/a:there", "same"),
        (f"sha256:b k8s/a:there k8s/a@{DIGEST}", "same"),
        ("sha256:b k8s/a:there", "different"),
        (f"{DIGEST} k8s/a:there k8s/a:no-digest ''", "different"),
        (f"{DIGEST} k8s/a:there k8s/a:gone", "absent"),
    ],
    ids=["by id", "by name", "rebuilt", "no digest", "one tag is gone"],
)
def test_the_registry_must_have_the_same_image_under_every_tag(shell, image, evidence):
    shell.define(f"""registry_has() {{
        case $2 in there) answer='Docker-Content-Digest: {DIGEST}' ;; gone) answer=absent; false ;; *) answer=OK ;; esac
    }}""")
    assert shell.run(f"pull_evidence {image}").text == evidence


@pytest.mark.parametrize(
    ("host", "state", "code"),
    [
        ("remote", ":", 0),
        ("user@own:5000", "https_proxy=p", 1),
        ("own", "https_proxy=p", 1),
        ("localhost", "https_proxy=p", 1),
        ("unresolved", ":", 1),
        ("unresolved", "https_proxy=p", 0),
        ("unresolved", "https_proxy=p; command() { false; }", 1),
    ],
)
def test_a_registry_that_may_be_on_the_node_proves_nothing(shell, host, state, code):
    shell.define("ip() { :; }; is_local_address() { case $1 in own) ;; remote) return 1 ;; *) return 2 ;; esac; }")
    assert shell.run(f"{state}; _is_outside_this_node https://{host}/v2").code == code


def test_images_are_removed_only_with_a_client_that_reaches_them(shell):
    shell.stub("run_image_client has_image_service")
    assert shell.run("client=crictl; image_removal_obstacle").text == ""
    assert shell.run("client=ctr; image_removal_obstacle", "has_image_service").text == ""
    assert "crictl" in shell.run("client=ctr; image_removal_obstacle").text
    assert "crictl" in shell.run("client=; image_removal_obstacle").text
    done = shell.run("for client in ctr crictl; do remove_image id a b; done")
    assert done.calls == ["run_image_client rm --sync a b", "run_image_client rmi id"]
