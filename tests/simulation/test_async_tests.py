"""`async def test_...` runs in simulated time."""

import asyncio
from time import monotonic


async def test_hours_pass_at_once(tmp_path):
    before, now = monotonic(), asyncio.get_running_loop().time()
    await asyncio.sleep(3600)
    assert asyncio.get_running_loop().time() - now == 3600
    assert monotonic() - before < 60
    assert tmp_path.is_dir()
