"""Repairs a control plane over ssh, without the API.

plan:   discovery (survey, proof) -> diagnosis (blockers, etcd_diagnosis) -> order -> plan_file
apply:  plan_file -> drift -> run -> stages -> steps -> outcome
"""
