"""Wraps the API client that steps use, so that every change requires the run's lock."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from kubectl_upgrade.engine.run_state.lock import require
from kubectl_upgrade.world import Cluster, Fence, Json


@dataclass(frozen=True, slots=True)
class GuardedCluster:
    """The Cluster that steps use. Every change first checks that this run still holds the lock; reads and dry runs do
    not.
    """

    inner: Cluster
    fence: Fence

    async def get(self, path: str) -> Json:
        return await self.inner.get(path)

    async def list(self, path: str, *, labels: str = "", fields: str = "") -> list[Json]:
        return await self.inner.list(path, labels=labels, fields=fields)

    async def list_mapped[T](
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...]:
        return await self.inner.list_mapped(path, keep, shape=shape, labels=labels, fields=fields)

    async def dry_run_create(self, path: str, body: Json) -> Json:
        return await self.inner.dry_run_create(path, body)

    async def dry_run_patch(self, path: str, body: Json) -> Json:
        return await self.inner.dry_run_patch(path, body)

    async def create(self, path: str, body: Json) -> Json:
        await require(self.inner, self.fence)
        return await self.inner.create(path, body)

    async def patch(self, path: str, body: Json) -> Json:
        await require(self.inner, self.fence)
        return await self.inner.patch(path, body)

    async def delete(self, path: str, *, uid: str, version: str = "") -> None:
        await require(self.inner, self.fence)
        await self.inner.delete(path, uid=uid, version=version)

    async def close(self) -> None:
        await self.inner.close()
