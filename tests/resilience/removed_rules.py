"""Removes one rule of the engine at a time, in memory, and runs the quick test that must notice.

mutmut would need whole runs for most of the other code in these files, which is too slow.
"""

# ruff: noqa: SLF001 - the rules are in private functions, too
import sys

from bench.figures import print_error, print_figure
from kubectl_upgrade.engine.handlers import uploads
from kubectl_upgrade.engine.health import record_node
from kubectl_upgrade.engine.remote import member_health
from kubectl_upgrade.engine.remote.load_guard import LoadGuard
from kubectl_upgrade.operations import status
from kubectl_upgrade.workloads.shared_reads import SharedReads
from tests.resilience.busy.mutants import Mutant, noticing_test

_GUARD, _READS = "tests/engine/test_load_guard.py", "tests/engine/test_shared_reads.py"
MUTANTS = (
    Mutant(
        "unready-api-server-is-healthy",
        member_health._health_of,
        'problems["apiserver"] = problem',
        "pass",
        test=f"{_GUARD}::test_the_next_backup_waits_for_an_api_server_whose_etcd_is_healthy",
    ),
    Mutant(
        "etcd-needs-no-leader",
        member_health._health_of,
        'host.etcd.leader in {"", "0"}',
        "False",
        test=f"{_GUARD}::test_the_next_backup_waits_for_a_member_without_a_leader",
    ),
    Mutant(
        "relapse-is-forgotten",
        LoadGuard._wait_for_recovery,
        "healthy_since = clock.monotonic()",
        "pass",
        test=f"{_GUARD}::test_a_relapse_restarts_the_time_that_a_node_must_be_healthy",
    ),
    Mutant(
        "older-list-wins",
        SharedReads.remember,
        " and requested_at >= self.listed_at(workload)",
        "",
        test=f"{_READS}::test_a_slow_list_does_not_replace_a_later_one",
    ),
    Mutant(
        "reused-list-may-disagree",
        record_node._pods_of,
        "in reused if is_outdated(",
        "in () if is_outdated(",
        test=f"{_READS}::test_a_recent_list_is_reused_only_if_it_agrees_with_the_pods_of_the_node",
    ),
    Mutant(
        "upload-is-never-repeated",
        uploads.upload_again_after_failure,
        "if upload and",
        "if False and",
        test="tests/engine/test_uploads.py::test_a_failed_download_is_retried_with_the_files_that_the_node_has_lost",
    ),
    Mutant(
        "any-plan-is-suggested",
        status.status_of,
        "held.plan != digest(plan)",
        "False",
        test="tests/engine/test_status.py::test_status_suggests_only_the_file_of_the_runs_own_plan",
    ),
)


def main():
    unnoticed = 0
    for mutant in MUTANTS:
        witness = noticing_test(mutant)
        unnoticed += not witness
        print_error(f"{mutant.name}: {witness or 'NOT NOTICED'}")
    print_figure("removed-rules-unnoticed", unnoticed, "mutants", "= 0")
    return 1 if unnoticed else 0


if __name__ == "__main__":
    sys.exit(main())
