"""alerts.py SERVICE_DIR WORK: checks alerts.yml and the queries of grafana.json with promtool.

Two clusters with equal labels, except for `job`, share one Prometheus.
Each rule must fire for exactly those in trouble."""
import json
import re
import subprocess
import sys

service, work = sys.argv[1:]
STEPS = 60
DAY_S = 86400


def case(alert, *series, step_s=60):
    """Each series is (name and labels, values in trouble, values when well). None: the series is absent."""
    return alert, series, step_s


def warning(alert, name):
    """The same warning, if it is advisory, must not fire an alert that excludes routine work."""
    series = f'cluster_warning{{{{id="{name}",node="n",advisory="{{}}"}}}}'
    routine = [(series.format("true"), None, "1")] if alert in ("StillFetching", "WorkUnfinished") else []
    return case(alert, (series.format("false"), "1", None), *routine)


# Each kind of warning is in one of these four lists.
WARNING_ALERTS = {
    "SingleCopy": ["single_copy", "one_data_node"],
    "ClockWrong": ["clock_wrong"],
    "StillFetching": ["still_fetching"],
    "WorkUnfinished": ["rebalance", "catching_up", "fetching_chunks", "member_not_ready"],
    "ClusterWarning": ["backup_failing", "client_unknown", "clock_jumped", "clock_unknown", "jobs_unknown",
                       "buckets_unknown", "locked_bucket_moved",
                       "losses_unknown", "member_refused", "member_too_old", "member_unknown", "mirror_failing",
                       "removal_stuck", "role_changed", "secret_absent", "secret_missing", "secret_order",
                       "secret_unknown", "tolerance_reduced", "upgrade_waits", "witness_standby"],
}
ALERTS_ON_OTHER_METRICS = {"backup_overdue": "BackupOld", "hints_pending": "WritesMissed",
                           "member_absent": "MemberAbsent", "mirror_overdue": "MirrorOld"}
WORK_IN_PROGRESS = ["conversion_running", "leases_expiring"]  # these end by themselves
INTENDED = ["quota_used_up", "upgrade_held"]  # the administrator has asked for these

RISING = "0+5"
CASES = [
    case("NodeDown", ("up", "0", "1"), ("build_info", "1 _", "1")),
    case("MemberAbsent", ('member_absent{member="n"}', "1", "0")),
    case("RequestsFail", ("request_failures_total", RISING, "7")),
    case("Trouble", ('trouble{what="w",text="t"}', "1", None)),
    case("NoNodeCanFail", ("cluster_can_stop_nodes", "0", "1"), ("cluster_can_fail_nodes", "1", "1"),
         ("cluster_copies", "3", "3")),
    case("NoNodeCanFail", ("cluster_can_stop_nodes", None, "1"), ("cluster_can_fail_nodes", "0", "1"),
         ("cluster_copies", "3", "3")),
    case("NoNodeCanFail", ("cluster_can_stop_nodes", "0", "0"), ("cluster_copies", "3", "1")),
    case("NoNodeCanBeLost", ("cluster_can_fail_nodes", "0", "1"), ("cluster_copies", "3", "3")),
    case("NoNodeCanBeLost", ("cluster_can_fail_nodes", "0", "0"), ("cluster_copies", "3", "1")),
    *(warning(alert, names[0]) for alert, names in WARNING_ALERTS.items()),
    warning("WitnessFull", "witness_full"),
    case("ClusterWarning", ('cluster_warning{id="clock_jumped",node="",advisory="true"}', "1", None)),
    case("VerdictUnknown", ("cluster_verdict_known", "0", "1")),
    case("DataLost", ("losses", "2", "0")),
    case("DiskFills", ("disk_free_bytes", "10", "90"), ("disk_bytes", "100", "100")),
    case("DiskFills", ('store_disk_free_bytes{path="/d"}', "10", "10"),
         ('store_disk_size_bytes{path="/d"}', "100", "100"),
         ("fullest_free_bytes", "10", "90"), ("fullest_bytes", "100", "100")),
    case("DiskErrors", ('store_disk_write_errors_total{path="/d"}', RISING, "7")),
    case("DiskErrors", ('store_disk_failing{path="/d"}', "1", "0")),
    case("ChunksMissing", ("chunks_missing", "4", "4"), ("chunks_fetched_total", "7", RISING)),
    case("ScrubOld", ('store_disk_last_scrub_timestamp_seconds{path="/d"}', "1", "0"), step_s=2 * DAY_S),
    case("WritesMissed", ("hints_oldest_seconds", "1000", "10")),
    case("PartitionsNotHeld", ("partitions_unheld", "3", "3"), ("moving", "0", "1")),
    case("PartitionsNotHeld", ("partitions_unheld", "3", "3"), ("moving", "0", "0"),
         ("cluster_rebalance_advancing", "0", "1")),
    case("WorkUnfinished", ('cluster_warning{id="fetching_chunks",node="n",advisory="false"}', "1", "1"),
         ("cluster_rebalance_advancing", "0", "1")),
    case("CopiesDamaged", ("copies_damaged_total", RISING, "7")),
    case("BackupOld", ("last_backup_timestamp_seconds", str(-3 * DAY_S), "1")),
    case("BackupOld", ("last_backup_timestamp_seconds", None, "0+3600"), ("build_info", "1", "1"), step_s=3600),
    case("BackupOld", ("last_backup_timestamp_seconds", str(-3 * DAY_S), str(-3 * DAY_S)),
         ("backup_interval_seconds", str(DAY_S), str(7 * DAY_S))),
    case("BackupOld", ("last_backup_timestamp_seconds", str(-3 * DAY_S), str(-3 * DAY_S)),
         ("backup_interval_seconds", str(DAY_S), "0")),
    case("BackupOld", ("backup_interval_seconds", str(DAY_S), "0"), ("build_info", "1", "1"), step_s=3600),
    case("MirrorOld", ('mirror_age_seconds{mirror="m",role="source"}', "9000", "9000"),
         ('mirror_interval_seconds{mirror="m",role="source"}', "3600", "0")),
    case("MirrorOld", ('mirror_age_seconds{mirror="m",role="source"}', "-9000", "60")),
    case("RequestsSlow", ('request_seconds_bucket{le="1"}', "0", RISING),
         ('request_seconds_bucket{le="5"}', RISING, RISING),
         ('request_seconds_bucket{le="+Inf"}', RISING, RISING)),
]


def input_series(series, job, is_in_trouble):
    for selector, in_trouble, well in series:
        name, _, labels = selector.rstrip("}").partition("{")
        values = in_trouble if is_in_trouble else well
        if values is not None:
            yield {"series": f'{"" if name == "up" else "toystore_"}{name}{{job="{job}",instance="i",{labels}}}',
                   "values": f"{values}x{STEPS}"}


def rule_test(alert, series, step_s, jobs_in_trouble):
    firing = f'max by (job) (ALERTS{{alertname="Toystore{alert}",alertstate="firing"}})'
    return {"name": f"{alert}, {series[0][0]}, in trouble: {jobs_in_trouble}", "interval": f"{step_s}s",
            "input_series": [one for job in ("toystore", "site")
                             for one in input_series(series, job, job in jobs_in_trouble)],
            "promql_expr_test": [{"expr": firing, "eval_time": f"{STEPS * step_s}s",
                                  "exp_samples": [{"labels": f'{{job="{job}"}}', "value": 1}
                                                  for job in jobs_in_trouble]}]}


def promtool(*arguments, content):
    with open(f"{work}/input.yml", "w") as file:
        json.dump(content, file)
    result = subprocess.run(["promtool", *arguments, file.name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True)
    if result.returncode != 0:
        failures.append(result.stdout)


failures = []
alerts = set(re.findall(r"- alert: Toystore(\w+)", open(f"{service}/alerts.yml").read()))
for name in alerts - {one[0] for one in CASES}:
    failures.append(f"no case covers Toystore{name}")
kinds = set(re.findall(r"^WARNING\((\w+)", open(f"{service}/../verdict/warnings.def").read(), re.M))
for name in kinds ^ {*sum(WARNING_ALERTS.values(), []), *ALERTS_ON_OTHER_METRICS, *WORK_IN_PROGRESS, *INTENDED}:
    failures.append(f"{name} must be in warnings.def, and have an alert or be listed as work in progress")
for name in set(ALERTS_ON_OTHER_METRICS.values()) - alerts:
    failures.append(f"there is no alert Toystore{name}")
for step_s in {one[2] for one in CASES}:
    tests = [rule_test(*one, jobs) for one in CASES if one[2] == step_s
             for jobs in ([], ["toystore"], ["site"], ["toystore", "site"])]
    promtool("test", "rules",
             content={"rule_files": [f"{service}/alerts.yml"], "evaluation_interval": f"{step_s}s", "tests": tests})

raised = [{"series": f'toystore_cluster_warning{{id="{name}",job="{name}",advisory="false"}}', "values": f"1x{STEPS}"}
          for name in sorted(kinds)]
fired = {"expr": 'max by (job, alertname) (ALERTS{alertstate="firing"})', "eval_time": f"{STEPS}m",
         "exp_samples": [{"labels": f'{{job="{name}",alertname="Toystore{alert}"}}', "value": 1}
                         for alert, names in WARNING_ALERTS.items() for name in names]}
promtool("test", "rules", content={"rule_files": [f"{service}/alerts.yml"], "tests": [
    {"name": "the alert of each warning", "interval": "1m", "input_series": raised, "promql_expr_test": [fired]}]})

queries = [target["expr"] for panel in json.load(open(f"{service}/grafana.json"))["panels"]
           for target in panel["targets"]]
for query in queries:
    if re.search(r'\btoystore_\w+\b(?!\{job="\$job"[,}])', query):
        failures.append(f"this query mixes clusters: {query}")
rules = [{"record": f"panel_{i}", "expr": query.replace("$__rate_interval", "5m")} for i, query in enumerate(queries)]
promtool("check", "rules", content={"groups": [{"name": "dashboard", "rules": rules}]})
sys.exit("\n".join(failures) or None)
