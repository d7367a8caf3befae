"""Stand-ins for systemctl and for the kubelet's health endpoint."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from tests.support.node.machine import CLOCK, Machine

# systemctl answers with the files in /unit and records a restart
SYSTEMCTL = """\
#!/bin/sh
case "$*" in
    *ActiveState*) cat /unit/state ;;
    *ExecStart* | *FragmentPath* | *DropInPaths*) ;;
    *MainPID*) cat /session 2>/dev/null ;;
    *NRestarts*) cat /unit/restarts; [ ! -e /unit/loops ] || echo $(($(cat /unit/restarts) + 1)) >/unit/restarts ;;
    *) echo "$*" >>/unit/calls; [ ! -e /unit/refuses ] ;;
esac
"""
STUBS = {
    "systemctl": SYSTEMCTL,
    "journalctl": "#!/bin/sh\necho 'unknown flag: --nope'\n",
    "kubelet": "#!/bin/sh\necho Kubernetes v1.35.4\n",
    **CLOCK,
}
# like a kubelet, it watches plugins_registry once it is initialized
HEALTHZ = """
import ctypes, http.server, os, sys
open('/proc/self/comm', 'w').write('kubelet')
os.makedirs('/var/lib/kubelet/plugins_registry', exist_ok=True)
libc = ctypes.CDLL(None)
watched = b'/var/lib/kubelet' if os.path.exists('/uninitialized') else b'/var/lib/kubelet/plugins_registry'
libc.inotify_add_watch(libc.inotify_init(), watched, 0x100)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if sys.argv[1] == 'ok' else 500)
        self.end_headers()
        self.wfile.write(sys.argv[1].encode())
server = http.server.HTTPServer(('127.0.0.1', 0), Handler)
open('/healthz', 'w').write(str(os.getpid()))
print(server.server_port, flush=True)
server.serve_forever()
"""


@contextmanager
def healthz(machine: Machine, answer: str) -> Iterator[None]:
    server = subprocess.Popen(
        machine.command("python3", "-c", HEALTHZ, answer), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
    )
    assert server.stdout is not None
    port = server.stdout.readline().decode().strip()
    machine.file("/var/lib/kubelet/config.yaml").write_text(f"healthzBindAddress: 127.0.0.1\nhealthzPort: {port}\n")
    try:
        yield
    finally:
        machine.must("kill $(cat /healthz)")
        server.communicate()
