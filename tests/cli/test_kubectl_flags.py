"""kubectl's flags are parsed as kubectl's own parser (pflag) does."""

import pytest
import typer
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import Command
from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags

app = typer.Typer()


@app.command(cls=Command)
@with_connection_flags
def show(word: str = "", *, connection: Connection) -> None:
    options = connection.options(1)
    typer.echo(f"{options.insecure_skip_tls_verify} {options.server} {connection.level} {connection.namespace} {word}")


@pytest.mark.parametrize(
    ("words", "understood"),
    [
        ("--insecure-skip-tls-verify=true", "True  0  "),
        ("--insecure-skip-tls-verify=false", "False  0  "),
        ("--insecure-skip-tls-verify --insecure-skip-tls-verify=F", "False  0  "),
        ("-v=6 -s=https://api:6443", "False https://api:6443 6  "),
        ("-v6 -shttps://api?a=b", "False https://api?a=b 6  "),
        ("-n kube-system --cache-dir /x --disable-compression", "False  0 kube-system "),
        ("--namespace=x --disable-compression=true --word=a=b", "False  0 x a=b"),
    ],
)
def test_flags_are_parsed_as_pflag_does(words, understood) -> None:
    done = CliRunner().invoke(app, words.split())
    assert done.output == f"{understood}\n"


def test_a_switch_accepts_only_booleans() -> None:
    assert CliRunner().invoke(app, ["--insecure-skip-tls-verify=maybe"]).exception.exit_code == 2
