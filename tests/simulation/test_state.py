"""The simulated state folder."""

import pytest

from kubectl_upgrade.model.errors import LockedError
from kubectl_upgrade.simulation.faults import ClientKilled, Fault, UnplannedError
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.node_operator import Operate

UID = "00000000-0000-4000-8000-000000000001"


async def test_a_run_is_resumed_after_a_kill(operate: Operate) -> None:
    operator = operate()
    journal = await operator.world.state.begin(UID, "sha256:1")
    await journal.append({"seq": 1})
    operator.model.faults.add(Fault(kind="client-kill", call="journal.append", moment="after"))
    with pytest.raises(ClientKilled):
        await journal.append({"seq": 2})
    resumed = await simulated_world(operator.model).state.resume(UID)
    assert resumed is not None
    assert (resumed.run, resumed.nonce) == (journal.run, journal.nonce)
    assert await resumed.entries() == [{"seq": 1}, {"seq": 2}]


async def test_an_entry_lost_in_a_crash_is_missing(operate: Operate) -> None:
    operator = operate()
    journal = await operator.world.state.begin(UID, "sha256:1")
    operator.model.faults.add(Fault(kind="client-kill", call="journal.append"))
    with pytest.raises(ClientKilled):
        await journal.append({"seq": 1})
    resumed = await simulated_world(operator.model).state.resume(UID)
    assert resumed is not None
    assert await resumed.entries() == []


async def test_only_one_process_can_open_a_run(operate: Operate) -> None:
    operator = operate()
    other = simulated_world(operator.model)
    journal = await operator.world.state.begin(UID, "sha256:1")
    for call in (other.state.resume(UID), other.state.begin(UID, "sha256:1")):
        with pytest.raises(LockedError):
            await call
    await journal.close()
    with pytest.raises(UnplannedError, match="after close"):
        await journal.append({})
    assert await other.state.resume(UID) is not None


async def test_a_finished_run_is_not_resumed(operate: Operate) -> None:
    operator = operate()
    journal = await operator.world.state.begin(UID, "sha256:1")
    await journal.finish()
    await journal.close()
    assert await operator.world.state.resume(UID) is None
    again = await operator.world.state.begin(UID, "sha256:1")
    assert again.run != journal.run
    assert len(again.run) == len(again.nonce) == 32


async def test_another_operators_folder_is_empty() -> None:
    model = sample()
    own, successor = simulated_world(model), simulated_world(model, Folder(0, "someone else"))
    journal = await own.state.begin(UID, "sha256:1")
    assert await successor.state.resume(UID) is None
    assert (await successor.state.begin(UID, "sha256:1")).run != journal.run
