# The same tools, at the same versions, as `make lint`: run `make lint` once, it makes .venv.
minimum_pre_commit_version: "4.4.0"
repos:
  - repo: local
    hooks:
      - {id: ruff, name: ruff, entry: .venv/bin/ruff check --fix, language: unsupported, types: [python]}
      - {id: ruff-format, name: ruff format, entry: .venv/bin/ruff format, language: unsupported, types: [python]}
      - {id: mypy, name: mypy, entry: .venv/bin/mypy, language: unsupported, types: [python], pass_filenames: false}
      - {id: imports, name: import-linter, entry: .venv/bin/lint-imports, language: unsupported, types: [python], pass_filenames: false}
      - {id: shellcheck, name: shellcheck, entry: .venv/bin/python tools/lint_shell.py, language: unsupported, files: '^kubectl_upgrade/node/', pass_filenames: false}
      - {id: schema, name: published schema is current, entry: .venv/bin/pytest -q tests/planfile/test_schema.py, language: unsupported, files: '^(kubectl_upgrade/(text|model|steps|checks|planfile)|schemas)/', pass_filenames: false}
