"""Encodes a run's outages for the baseline's Lease, where `status` and a takeover on another machine find them."""

import zlib
from typing import Annotated

import msgspec

from kubectl_upgrade.engine.baseline.snapshot_store import pack, unpack
from kubectl_upgrade.model.run.downtime import Downtime, as_stored
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.workloads.health import Workload

# what the baseline leaves of the 256 KiB that the API server allows for an object's annotations
_LONGEST = 11_000
# seconds since 1970 that can be printed as a date
type _Time = Annotated[float, msgspec.Meta(ge=0, le=2**33)]


class _Stored(msgspec.Struct):
    """The times are those of the API servers, because the clocks of two clients may differ."""

    watched_until: _Time
    workloads: list[tuple[str, str, list[tuple[_Time, _Time | None]]]]


def encode_outages(downtime: Downtime, now: float, api_ahead: float) -> str:
    """Encode the outages as compressed JSON in Base64. If not all fit, the ongoing and the longest ones are kept.

    `api_ahead` is the number of seconds by which the API servers' clock is ahead of ours.
    """
    outages = downtime.outages
    worst = sorted(filter(outages.get, outages), key=lambda key: sum(since - until for since, until in outages[key]))
    while True:
        rows = as_stored({key: outages[key] for key in worst}, api_ahead)
        text = pack(_Stored(now + api_ahead, [(kind, name, list(spans)) for kind, name, spans in rows]))
        if len(text) <= _LONGEST:
            return text
        del worst[len(worst) * 3 // 4 :]


def decode_outages(text: str, api_ahead: float) -> Downtime:
    """Decode the text from `encode_outages`. The result is empty if the text is invalid.

    Names are validated, because they become part of requests, and anyone who can write the Lease chooses them.
    """
    try:
        stored = msgspec.json.decode(unpack(text), type=_Stored)
    except ValueError, zlib.error, msgspec.MsgspecError:
        return Downtime()
    downtime = Downtime(watched_until=stored.watched_until - api_ahead)
    valid = (row for row in stored.workloads if Workload(*row[:2]).has_valid_namespace)
    downtime.update(((visible(kind), visible(name), spans) for kind, name, spans in valid), -api_ahead)
    return downtime
