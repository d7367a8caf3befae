# PyInstaller's configuration. It builds a directory that needs no Python and contains no symbolic links.
import re
import sys
import sysconfig
from importlib.metadata import distribution, packages_distributions
from pathlib import Path

import kubernetes.client
import pygments.lexers
from PyInstaller.utils.hooks import collect_data_files, collect_submodules

# The tool uses raw objects only, so the client's typed models and API groups are left out.
clients = Path(kubernetes.client.__file__).parent
typed = [f"kubernetes.client.{part}.{file.stem}" for part in ("api", "models") for file in (clients / part).glob("[!_]*.py")]
# rich brings lexers for hundreds of languages, but the tool highlights no source code.
lexers = [f"pygments.lexers.{file.stem}" for file in Path(pygments.lexers.__file__).parent.glob("[!_]*.py")]
lexers += [f"pygments.lexers.{file.stem}" for file in Path(pygments.lexers.__file__).parent.glob("_*_builtins.py")]

program = Analysis(
    ["program.py"],
    # One of the manual's samples is a Python file.
    datas=collect_data_files("kubectl_upgrade") + collect_data_files("kubectl_upgrade", include_py_files=True, subdir="share/docs/samples"),
    # Commands are imported by name, which PyInstaller does not see.
    hiddenimports=collect_submodules("kubectl_upgrade"),
    # The licence of readline is the GPL.
    excludes=[*typed, *lexers, "kubernetes.aio", "aiohttp", "curses", "readline", "setuptools", "sqlite3", "tkinter"],
    # `explain` reads the source of checks and steps.
    module_collection_mode={"kubectl_upgrade": "pyz+py"},
)

# The licences of all packages have to be distributed with the binary.
inside = packages_distributions()
names = {name for module, *_ in program.pure for name in inside.get(module.partition(".")[0], ())}
licence = re.compile(r"(LICEN[CS]E|COPYING|NOTICE|AUTHORS)[^/]*$", re.IGNORECASE)
for name in sorted(names | {"pyinstaller"}):
    for file in distribution(name).files:
        if licence.match(file.name):
            program.datas.append((f"licenses/{name}/{file.name}", str(file.locate()), "DATA"))
python = Path(sysconfig.get_path("stdlib"), "LICENSE.txt")
if python.exists():
    program.datas.append(("licenses/Python/LICENSE.txt", str(python), "DATA"))

small = sys.platform == "linux"  # stripping breaks the signatures of macOS
executable = EXE(PYZ(program.pure), program.scripts, name="kubectl-upgrade_cp", exclude_binaries=True, strip=small)
COLLECT(executable, program.binaries, program.datas, name="upgrade-cp", strip=small)
