"""The fact `system` reports the mode of the running kube-proxy."""

import pytest

KUBE_PROXY = """
import http.server, sys
host, port, mode = sys.argv[1:]
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path == "/proxyMode" else 404)
        self.end_headers()
        self.wfile.write(mode.encode())
with open("/proc/self/comm", "w") as name:
    name.write("kube-proxy")
server = http.server.HTTPServer((host, int(port)), Handler)
open("/listening", "w").close()
server.serve_forever()
"""


@pytest.mark.parametrize(
    ("arguments", "mode"),
    [
        ("127.0.0.1 10249 ipvs", "ipvs"),
        ("127.0.0.7 10249 nftables", "nftables"),
        ("0.0.0.0 9249 iptables", "iptables"),
        ("127.0.0.1 10249 welcome", "unknown"),
    ],
)
def test_the_process_is_queried_at_its_own_address(overlays, arguments, mode):
    with overlays.boot(f"kube-proxy-{mode}", offline=True) as machine:
        assert machine.fact("system").kube_proxy_mode == ""
        machine.write("/kube-proxy.py", KUBE_PROXY)
        started = machine.start(f"exec python3 /kube-proxy.py {arguments}")
        try:
            machine.must("timeout 60 /bin/sh -c 'until [ -e /listening ]; do sleep 0.02; done'")
            assert machine.fact("system").kube_proxy_mode == mode
        finally:
            machine.power_off(started)
