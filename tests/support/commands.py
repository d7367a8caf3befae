"""Runs the program with an expected exit code, and reads what it has done to a simulated cluster."""

from tests.cli.program import run_program


def run(*words, code=0):
    done = run_program(*words)
    assert done.returncode == code, done.stderr
    return done


def kubelets(model):
    return {name: str(node.kubelet.version) for name, node in model.nodes.items()}
