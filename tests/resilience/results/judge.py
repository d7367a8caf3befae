"""Compares what commands say about a run with what the observer has seen. A line that it does not know is a defect."""

import re
from datetime import datetime, timedelta

from kubectl_upgrade.model.versions import Version, image_version
from tests.resilience.results.observer import TICK
from tests.support.operator import leftovers

# for each period of an outage
TOLERANCE_SECONDS = 5
_DURATION = r"\d+ (?:h|min|s)(?: \d+ (?:min|s))?"
_UNITS = {"h": 3600, "min": 60, "s": 1}
# the checks before the first entry in the journal
_PREFLIGHT_SECONDS = 30
_VERBS = {"upgrade": "Upgraded", "rollback": "Rolled back", "maintenance": "Maintained"}
# what the story's applications keep in an emptyDir
_STATE, _SCRATCH = "shop/history", "shop/renderer"
_VIRTUAL_MACHINES = {"shop/billing", "shop/legacy"}
# without a controller, so it is lost and not down
_BARE_POD = "shop/debug"
_RULES = []


class NotConfirmedError(Exception):
    """A command has said something that the observer has not seen, or has left something out."""


def _require(holds, said, seen):
    if not holds:
        raise NotConfirmedError(f"said: {said}; seen: {seen}")


def _require_equal(what, said, seen):
    _require(said == seen, f"{what} {said}", seen)


def _confirms(pattern, under=""):
    """The method confirms the sentences that match. `under`: the heading that they belong to."""

    def register(method):
        _RULES.append((under, re.compile(pattern), method))
        return method

    return register


def _seconds(duration):
    return sum(int(number) * _UNITS[unit] for number, unit in re.findall(r"(\d+) (\w+)", duration))


def _names(text):
    return set(text.split(", "))


def _sentences(line):
    return re.split(r"(?<=\.) (?=[A-Z])", line) if line else []


class Judge:
    """Of one run."""

    def __init__(self, observer, purpose, counts):
        self.observer, self._model, self._purpose, self._counts = observer, observer.model, purpose, counts
        self._applies, self._changers, self._worked_until = [], set(), self._model.now
        self._said, self._report = {}, {}

    def note_apply(self, operator, began, *, killed=False):
        self.observer.look()
        self._applies.append((operator, self._model.now - began, killed))
        if self._model.now - began > _PREFLIGHT_SECONDS:
            self._worked_until = self._model.now
        if self.observer.has_begun or self.observer.has_labelled:
            self._changers.add(operator)

    @property
    def _unwatched(self):
        """For how long no apply has run that did more than to clean up, or to fail in its checks."""
        return self._model.now - self._worked_until

    @property
    def _is_taken_over(self):
        return len({operator for operator, _, _ in self._applies}) > 1

    # the commands

    def confirm_stop(self, sentences, report):
        """What precedes the error of an apply that has not finished the run."""
        self._confirm(_sentences(sentences), report)

    async def confirm_result(self, text, report, markdown):
        _require_equal("left behind:", [], await leftovers(self._model))
        lines = [line for line in text.splitlines() if line]
        self._confirm([part for line in lines for part in ([line] if line[0] == " " else _sentences(line))], report)
        seen = self.observer
        self._require_all("outages", set(seen.outages) - {_BARE_POD})
        self._require_all("worse", self._worse)
        self._require_all("backups", set(seen.new_backups))
        self._require_all("left behind", self._older_kubelets(report["cluster"]["to"]))
        self._require_all("lost", {_STATE} & seen.evicted.keys(), unless="may be lost")
        self._require_all("scratch", {_SCRATCH} & seen.evicted.keys(), unless="may be lost")
        if not self._is_taken_over:
            self._require_all("undrained", seen.under_pods - seen.cordoned)
        _require(lines[-1].endswith(report["health"]) or "Skipped" in lines[-1], lines[-1], report["health"])
        kubelets = {node for change in report["changes"] if change["what"] == "kubelet" for node in change["nodes"]}
        _require_equal("kubelets in the report:", kubelets, seen.new_kubelets)
        for name in (*self._said.get("outages", ()), *self._worse, *self._said.get("left behind", ())):
            _require(name in markdown, markdown, name)

    def confirm_exit(self, left_down, ignored):
        """These make `apply` exit with 9."""
        pods, _ = self.observer.count_pods()
        down = {name for name in self.observer.down if pods[name] and self.observer.ready_before[name]}
        _require_equal("left down:", set(left_down), down - ignored)

    def confirm_status(self, status, lines, report):
        seen = self.observer
        seen.look()
        self._counts.update(["statuses"])
        if not status.run:
            _require_equal("status:", status.answer.state, "none" if report["state"] == "done" else "a run")
            return
        _require_equal(
            "planned nodes:", status.answer.nodes_planned or report["nodes"]["planned"], report["nodes"]["planned"]
        )
        if status.ours or not self._applies[-1][2]:
            _require_equal("finished nodes:", status.answer.nodes_done, report["nodes"]["done"])
        _require((status.answer.nodes_done or 0) <= len(seen.changed_nodes), lines[1], seen.changed_nodes)
        down = {name: since for name, since in seen.down.items() if name != _BARE_POD}
        _require_equal("down now:", {entry.name for entry in status.down or ()}, set(down))
        for entry in status.down or ():
            since = (datetime.fromisoformat(entry.since) - self._model.epoch).total_seconds()
            _require(abs(since - down[entry.name]) <= TOLERANCE_SECONDS, f"{entry} {since}", down)
            _require(any(entry.name in line for line in lines), lines, entry.name)

    def _confirm(self, sentences, report):
        self.observer.look()
        self._said, self._report, heading = {}, report, ""
        for sentence in sentences:
            under = heading if sentence.startswith(" ") else ""
            matches = (
                (rule.fullmatch(sentence.strip()), method)
                for of, rule, method in _RULES
                if under.startswith(of) and bool(of) == bool(under)
            )
            match, method = next(((match, method) for match, method in matches if match), (None, None))
            _require(match, sentence, "nothing, because the judge does not know this line")
            method(self, *match.groups())
            self._counts.update(["lines"])
            heading = under or sentence

    def _say(self, topic, names):
        self._said.setdefault(topic, set()).update(names)

    def _require_all(self, topic, seen, unless=""):
        said = self._said.get(topic, set())
        _require_equal(f"{topic}:", said, seen - (self._said.get(unless, set()) - said))

    # what the observer has seen

    @property
    def _worse(self):
        seen, (_, ready) = self.observer, self.observer.count_pods()
        return {name for name, before in seen.ready_before.items() if ready[name] < before}

    @property
    def _still_unhealthy(self):
        pods, ready = self.observer.count_pods()
        return {name for name in pods if ready[name] < pods[name]} - self._worse

    def _older_kubelets(self, version):
        return {name for name, node in self._model.nodes.items() if node.kubelet.version != Version.parse(version)}

    # the cluster

    @_confirms(r"sample is at (\S+); the run's locks were removed\.")
    def _version(self, version):
        for node in self._model.control_planes:
            _require_equal("version", Version.parse(version), image_version(node.static_pods["kube-apiserver"].image))

    @_confirms(r"If an installer such as kubespray manages the cluster, set (\S+) there too\.")
    def _installer(self, version):
        self._version(f"v{version}")

    @_confirms(r"kubelet: serving certificates are never renewed; earliest expiry date: (\S+) \((\S+)\)")
    def _serving_certificate(self, date, node):
        """The simulated kubelets sign their own, for a year."""
        _require_equal(
            "expiry:", (date, node in self._model.nodes), (f"{self._model.epoch + timedelta(days=365):%F}", True)
        )

    @_confirms(r"kubelets that this plan does not upgrade: (.*)")
    def _left_behind(self, names):
        self._say("left behind", _names(names))

    @_confirms(r"Backups stay on (.*) in \S+/(\S+)\.")
    def _backups(self, nodes, name):
        _require_equal(f"backup {name} on", _names(nodes), self.observer.new_backups.get(name))
        self._say("backups", [name])

    @_confirms(r"For (?:details|times, and add-ons that were not upgraded): kubectl upgrade-cp report (\w+)")
    def _run_id(self, run):
        _require(self._report["run"].startswith(run), run, self._report["run"])

    @_confirms(r"They contain every Secret; see `kubectl upgrade-cp backups`\.")
    @_confirms(r"Clients and load balancers with a timeout shorter than the gap saw errors\.")
    @_confirms(r"Watches end whenever their API server restarts\.")
    @_confirms(r"(?:Worse than before|Still unhealthy, as before the run|Did not stop the run):")
    @_confirms(r"(?:Lost local data|Lost scratch space):")
    def _no_claim(self):
        """A heading or an explanation, which says nothing about this run."""

    @_confirms(r"warning: forecast-drains for \S+ skipped a test on \S+: .*simulat.*")
    @_confirms(r"Skipped: forecast-drains \(see above\)\.")
    def _forecast(self):
        """The simulation has no scheduler that could make one."""

    @_confirms(
        rf"(.*) (\d+) nodes?(?: in|; this client took the run over and worked for) ({_DURATION})"
        r"(?:, and left (\d+) kubelets? behind)?\."
    )
    def _work(self, verb, nodes, duration, behind):
        _require_equal("verb", verb, _VERBS[self._purpose])
        _require_equal("changed nodes:", int(nodes), len(self.observer.changed_nodes))
        _require_equal("nodes in the report:", self._report["nodes"], {"done": int(nodes), "planned": int(nodes)})
        _require_equal("kubelets behind:", int(behind or 0), len(self._older_kubelets(self._report["cluster"]["to"])))
        own = [(seconds, killed) for operator, seconds, killed in self._applies if operator == self._applies[-1][0]]
        least = sum(seconds - _PREFLIGHT_SECONDS for seconds, killed in own if not killed)
        _require(least <= _seconds(duration) <= sum(seconds for seconds, _ in own) + 1, duration, own)
        _require(abs(self._report["seconds"] - _seconds(duration)) <= 1, duration, self._report["seconds"])

    # the API

    @_confirms(r"API (?:reads|writes) +(\d+), failed (\d+)(?:, delayed (\d+))?, longest gap ([\d.]+) s")
    def _requests(self, requests, failed, delayed, gap):
        periods = [until - since for since, until in self.observer.api_outages]
        worked = sum(seconds for _, seconds, _ in self._applies)
        _require(0 < int(requests) <= worked + len(self._applies), requests, f"{worked} s")
        _require(int(failed) + int(delayed or 0) <= sum(periods) + 2 * len(periods), f"{failed} failed", periods)
        longest = max(periods, default=0)
        shortest_gap = longest - TICK if len(self._applies) == 1 else 0
        _require(shortest_gap <= float(gap) <= longest + TOLERANCE_SECONDS, f"a gap of {gap} s", periods)

    @_confirms(r"A delayed request succeeded after more than \S+ s\.")
    @_confirms(r"Some requests failed twice in a row, so clients that retry once saw errors\.")
    @_confirms(r"No request failed twice in a row, so clients that retry once saw no errors\.")
    def _disturbed_requests(self):
        _require(self.observer.api_outages, "requests were disturbed", "the API was always available")

    @_confirms(rf"API availability was not measured( for {_DURATION} \(.*\))?\.")
    def _not_measured(self, partly):
        if partly:
            _require(len(self._applies) > 1, partly, "a single apply")
        else:
            _require_equal("figures in the report:", self._report["availability"], {})

    # applications

    @_confirms(
        r"(All workloads are as healthy as before|Nothing is worse than before|Worse than before: .*) "
        r"\((\d+) compared\)(.*)\."
    )
    def _verdict(self, verdict, compared, still_unhealthy):
        for text, seen in ((verdict, self._worse), (still_unhealthy, set() if self._worse else self._still_unhealthy)):
            names, more = re.findall(r"[\w-]+/[\w-]+", text), re.search(r"and (\d+) more", text)
            _require(seen.issuperset(names) and len(names) + int(more[1] if more else 0) == len(seen), text, seen)
        _require(not (verdict.startswith("All") and self._still_unhealthy), verdict, self._still_unhealthy)
        pods, _ = self.observer.count_pods()
        _require_equal("compared:", int(compared), len(pods.keys() - _VIRTUAL_MACHINES))
        _require_equal(
            "worse in the report:", {one["name"] for one in self._report["comparison"]["worse"]}, self._worse
        )

    @_confirms(r"\w+ (\S+) has (\d+) of (\d+) pods? Ready .*", under="Worse than before")
    def _fewer_pods(self, name, ready, wanted):
        self._unhealthy(name, ready, wanted)
        self._say("worse", [name])

    @_confirms(r"\w+ (\S+) has (\d+) of (\d+) pods? Ready .*", under="Still unhealthy")
    def _unhealthy(self, name, ready, wanted):
        pods, serving = self.observer.count_pods()
        _require_equal(f"pods of {name}:", (int(ready), int(wanted)), (serving[name], pods[name]))

    @_confirms(r"Pod (\S+) no longer exists; evicted: .*", under="Worse than before")
    @_confirms(r"\w+ (\S+) has not been seen Ready since its pod was evicted", under="Worse than before")
    def _gone(self, name):
        _require(name in self.observer.evicted and name in self.observer.down, f"{name} is gone", self.observer.evicted)
        self._say("worse", [name])

    @_confirms(r"(?:ignored|unrelated): \w+ (\S+) \(.*\)", under="Did not stop the run")
    def _excused(self, name):
        _require(name in self.observer.outages, f"{name} has failed", dict(self.observer.outages))

    @_confirms(r"Down during the run(, as far as is known after the takeover)?: (.*)\.")
    def _outages(self, hedge, text):
        seen, reported = self.observer, {entry["name"]: entry for entry in self._report["downtime"]}
        _require(self._is_taken_over or not hedge, hedge, "no takeover")
        listed, _, more = text.partition(" and ")
        _require_equal(
            "outages in the report:", len(reported), len(listed.split(", ")) + int(more.split()[0] if more else 0)
        )
        for part in listed.split(", "):
            name, duration, ongoing = re.fullmatch(rf"(\S+) ({_DURATION})( \(not seen Ready again\))?", part).groups()
            _require(abs(_seconds(duration) - reported[name]["seconds"]) <= 1, part, reported[name])
            _require_equal("ongoing in the report:", reported[name]["ongoing"], bool(ongoing))
        for name, entry in reported.items():
            periods = seen.outages.get(name, ())
            error, tolerance = entry["seconds"] - seen.seconds_down(name), TOLERANCE_SECONDS * len(periods)
            _require(-tolerance - (self._unwatched if entry["ongoing"] else 0) <= error <= tolerance, entry, periods)
            _require(entry["ongoing"] == (name in seen.down), entry, periods)
            self._counts.update(outages=len(periods))
        self._say("outages", reported)

    @_confirms(r"Kubelet replaced without a drain \((.*)\):")
    def _undrained(self, nodes):
        seen = self.observer
        changed = {node for node, _ in seen.changed_pods.values()}
        _require(_names(nodes) <= seen.under_pods - (seen.cordoned - changed), nodes, f"drains of {seen.cordoned}")
        self._say("undrained", _names(nodes) - seen.cordoned)
        self._say("compared nodes", _names(nodes))

    @_confirms(r"Pod (\S+) on (\S+) was (restarted|replaced)", under="Kubelet replaced")
    def _changed_pod(self, pod, node, how):
        _require_equal(pod, (node, how), self.observer.changed_pods.get(pod))

    @_confirms(r"no pod was restarted or replaced", under="Kubelet replaced")
    def _no_changed_pod(self):
        seen = self.observer
        changed = {
            pod for pod in seen.changed_with_kubelet if seen.changed_pods[pod][0] in self._said["compared nodes"]
        }
        _require_equal("changed pods:", set(), changed)

    # data

    @_confirms(r"\w+ (\S+): its .* was deleted on (.*)", under="Lost local data")
    def _lost_volume(self, name, nodes):
        seen = self.observer.evicted.get(name, set())
        _require(_names(nodes) == seen or (self._is_taken_over and _names(nodes) < seen), nodes, seen)

    @_confirms(r"Lost local data: (.*)\.")
    def _lost(self, names):
        _require_equal(
            "lost in the report:",
            {lost["workload"].split()[1] for lost in self._report["lostData"] if lost["state"]},
            _names(names),
        )
        self._say("lost", _names(names))

    @_confirms(r"\w+ (\S+): .*", under="Lost scratch space")
    def _scratch(self, name):
        self._say("scratch", [name])

    @_confirms(r"May have lost local data before the takeover:")
    def _takeover(self):
        operators = [operator for operator, _, _ in self._applies]
        may_have = self._changers - {operators[-1]} or len(set(operators)) > 2
        _require(may_have and self.observer.cordoned, "another client may have drained nodes", operators)

    @_confirms(r"(\S+)", under="May have lost local data")
    def _may_be_lost(self, name):
        """It may name a namespace."""
        self._say("may be lost", [lost for lost in (_STATE, _SCRATCH) if name in {lost, lost.partition("/")[0]}])
