"""removed-apis names the clients of an API that the target removes."""

from dataclasses import dataclass, field, replace

from kubectl_upgrade.facts.api_writers import read_api_writers
from kubectl_upgrade.model.cluster.apiserver import ApiUse, DeprecatedApi
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.world.api.list_page import reduce_to_shape
from tests.support import golden
from tests.support.checks import findings_of, messages_of, with_host
from tests.support.sample_facts import sample_facts

OLD, NEW = "resource.k8s.io/v1beta1", "resource.k8s.io/v1"
REQUEST = DeprecatedApi(
    group="resource.k8s.io", version="v1beta1", resource="deviceclasses", subresource="", removed_release=""
)
GONE = f"v1.38 does not serve deviceclasses of {OLD}: "


def device_class(name, **managers):
    entries = [
        {"manager": m.replace("_", "-"), "apiVersion": api, "time": "2026-03-04T05:06:07Z"}
        for m, api in managers.items()
    ]
    return {"metadata": {"name": name, "managedFields": entries}}


@dataclass
class Api:
    """Serves DeviceClasses in two versions."""

    objects: list = field(default_factory=list)
    forbidden: bool = False

    async def get(self, path):
        resources = [{"name": "deviceclasses", "verbs": ["list"]}, {"name": "deviceclasses/status", "verbs": ["get"]}]
        return {
            "/apis": {"groups": [{"versions": [{"groupVersion": OLD}, {"groupVersion": NEW}]}]},
            f"/apis/{OLD}": {"resources": resources},
        }[path]

    async def list_mapped(self, path, keep, *, shape):
        assert path == f"/apis/{NEW}/deviceclasses", "a request to the old version would count as its use"
        if self.forbidden:
            raise ApiError("forbidden", status=403)
        return tuple(filter(None, (keep(reduce_to_shape(one, shape)) for one in self.objects)))


async def facts_with(api, *requests):
    facts = with_host(sample_facts(version="v1.34.4"), "cp2", deprecated_apis=ApiUse(requested=requests))
    return replace(facts, api_writers=await read_api_writers(api, {OLD}))


async def test_a_request_to_an_api_that_is_not_deprecated_yet_is_reported():
    facts = await facts_with(Api(), REQUEST, replace(REQUEST, version="v1beta2"))
    golden.check(messages_of(facts, "removed-apis", "v1.38.0"), GONE, "cp2")
    assert messages_of(replace(facts, api_writers={}), "removed-apis", "v1.37.3") == []


async def test_writers_are_named_even_after_the_api_servers_have_restarted():
    api = Api([device_class("gpu", helm=OLD, kubectl=NEW), device_class("nic", helm=OLD, kube_apiserver=OLD)])
    (finding,) = findings_of(await facts_with(api), "removed-apis", "v1.38.0")
    golden.check(finding.message, GONE, "2026-03-04")
    assert "Helm cannot upgrade" in finding.fix


async def test_without_permission_the_request_is_still_reported():
    (message,) = messages_of(await facts_with(Api(forbidden=True), REQUEST), "removed-apis", "v1.38.0")
    golden.check(message, GONE, "cp2")
    assert message.endswith("list deviceclasses.resource.k8s.io")
