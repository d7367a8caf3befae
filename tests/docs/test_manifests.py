"""The page on campaigns shows the manifests that are tested, and the CronJob runs the same pod as the Job."""

from pathlib import Path

import yaml

DOCS = Path(__file__).parents[2] / "docs"


def test_the_page_shows_the_job_and_the_cronjobs_own_fields() -> None:
    page = (DOCS / "campaigns.md").read_text()
    job, cronjob = ((DOCS / name).read_text().partition("\n")[2] for name in ("job.yaml", "cronjob.yaml"))
    assert job in page
    assert cronjob.partition("  jobTemplate:")[0] in page
    assert yaml.safe_load(cronjob)["spec"]["jobTemplate"]["spec"] == yaml.safe_load(job)["spec"]


def test_the_page_on_backups_shows_their_cronjob() -> None:
    cronjob = (DOCS / "backup-cronjob.yaml").read_text().partition("\n")[2]
    assert cronjob in (DOCS / "rollback.md").read_text()
    assert yaml.safe_load(cronjob)["spec"]["jobTemplate"]["spec"]["backoffLimit"] == 0
