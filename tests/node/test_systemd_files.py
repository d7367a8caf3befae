"""The reader and the writer of environment files on nodes, compared with systemd's own functions."""

import ctypes
from itertools import count, takewhile
from pathlib import Path

import pytest

from tests.support.node.spellings import run_script, seeded

IP, PAUSE = "--node-ip=192.0.2.5", "--pod-infra-container-image=pause:3"
# pieces of well-formed and of damaged files
PIECES = [
    *("ARGS=", "\nARGS=", "\n  ARGS = ", "\nOTHER=", "\nexport ARGS=", "\n#ARGS=", "\n; note", "\n", "\r\n"),
    *(" ", " ", " ", "\t", '"', '"', "'", "\\\n", "\\", "\\ ", '\\"', "$HOME", "`", "#", "é"),
    *(f" {IP}", f" {PAUSE}", " --v 2", " --rotate-server-certificates", " --node-labels='a=b c'"),
]


def _files(total):
    for random in seeded(total):
        yield "ARGS=" + random.choice(["", '"']) + "".join(random.choices(PIECES, k=random.randint(1, 12))) + "\n"


@pytest.fixture(scope="module")
def systemd():
    """A function that returns the variables of an environment file, and the arguments to which $ARGS expands."""
    # a private library, whose functions differ between versions
    paths = sorted(Path("/usr/lib").glob("*/systemd/libsystemd-shared-252.so"))
    if not paths:
        pytest.skip("needs systemd 252, as on Debian 12")
    library, strings = ctypes.CDLL(str(paths[0])), ctypes.POINTER(ctypes.c_char_p)
    library.replace_env_argv.restype = strings

    def as_list(array):
        return (
            [one.decode() for one in takewhile(lambda one: one is not None, (array[i] for i in count()))]
            if array
            else []
        )

    def read(file):
        variables = strings()
        assert library.load_env_file(None, bytes(file), ctypes.byref(variables)) >= 0
        arguments = library.replace_env_argv((ctypes.c_char_p * 2)(b"$ARGS", None), variables)
        return dict(one.split("=", 1) for one in as_list(variables)), as_list(arguments)

    return read


def _run(texts, directory, command):
    for index, text in enumerate(texts):
        (directory / str(index)).write_bytes(text.encode())
    loop = f"for file in $(seq 0 {len(texts) - 1}); do {command}; echo ===; done"
    return run_script(f"include systemd-files\n{loop}", directory).split("===\n")[:-1]


def _arguments(texts, directory):
    found = _run(texts, directory, "printf '%s\\n' EnvironmentFile=$file 'ExecStart=kubelet $ARGS' | parse_unit")
    return [[line.partition("\t")[2] for line in lines.split("\n")[:-1]] for lines in found]


@pytest.mark.parametrize(
    "text",
    [
        f"ARGS={IP} {PAUSE}",
        f'ARGS="{IP} \\\n  {PAUSE}"\n',
        f"    ARGS={IP} {PAUSE}\n",
        f'ARGS="{IP}\n  {PAUSE}"\n',
        f'ARGS = "{IP} {PAUSE}"\n',
        f"ARGS={IP} {PAUSE}\r\n",
    ],
)
def test_usual_spellings_give_the_same_flags(tmp_path, text):
    assert _arguments([text], tmp_path) == [[IP, PAUSE]]


@pytest.mark.slow
def test_arguments_are_those_that_systemd_passes(tmp_path, systemd):
    texts = list(_files(250))
    blanks = str.maketrans("\t\r\n", "   ")
    for index, ours in enumerate(_arguments(texts, tmp_path)):
        assert ours == [word.translate(blanks) for word in systemd(tmp_path / str(index))[1]], repr(texts[index])


@pytest.mark.slow
def test_an_edit_keeps_all_other_arguments_and_variables(tmp_path, systemd):
    texts = list(_files(120))
    for index, edited in enumerate(_run(texts, tmp_path, "with_flags $file ARGS node-ip --new=1")):
        (tmp_path / "edited").write_bytes(edited.encode())
        (variables, arguments), (new_variables, new_arguments) = map(
            systemd, (tmp_path / str(index), tmp_path / "edited")
        )
        assert new_arguments == [*(word for word in arguments if not word.startswith("--node-ip=")), "--new=1"], repr(
            texts[index]
        )
        assert {**new_variables, "ARGS": ""} == {**variables, "ARGS": ""}


@pytest.mark.parametrize(("version", "found"), [(252, ""), (255, f"0\t{IP}\n")])
def test_the_version_of_systemd_decides_whether_a_comment_continues(tmp_path, version, found):
    (tmp_path / "systemctl").write_text(f"#!/bin/sh\necho 'systemd {version} ({version}.4-1)'\n")
    (tmp_path / "systemctl").chmod(0o755)
    asked = "printf '%s\\n' EnvironmentFile=0 'ExecStart=kubelet $ARGS' | PATH=$PWD:$PATH parse_unit"
    assert _run([f"# old \\\nARGS={IP}\n"], tmp_path, asked) == [found]


def test_a_unit_may_have_wildcards_continued_lines_and_crlf(tmp_path):
    for name, text in {"1.env": "A=--a=1\nB=--b=1\n", "2.env": "B=--b=2\n"}.items():
        (tmp_path / name).write_text(text)
    unit = f"[Service]\r\nEnvironmentFile=-{tmp_path}/*.env\r\nExecStart=kubelet $A\\\r\n$B\r\n"
    assert _run([unit], tmp_path, "parse_unit $file") == [f"{tmp_path}/1.env\t--a=1\n{tmp_path}/2.env\t--b=2\n"]
