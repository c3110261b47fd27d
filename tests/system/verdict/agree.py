"""agree.py HOST...: compares the verdicts of the command, the two routes and the metrics of each member.

Prints "STATE [CAN_STOP/]CAN_FAIL [ID:NODE ...]" if they are all the same, and fails otherwise.
"""
import concurrent.futures
import json
import re
import subprocess
import sys
import urllib.request


def fetch(host, name):
    with urllib.request.urlopen(f"http://{host}:8001/.toystore/{name}", timeout=30) as reply:
        return reply.read().decode()


def essence(state, can_stop, can_fail, warnings):
    numbers = str(can_fail) if can_stop == can_fail else f"{can_stop}/{can_fail}"
    return " ".join([state, numbers, *sorted({f"{id}:{node or ''}" for id, node in warnings})])


def of_json(verdict):
    assert verdict["healthy"] == (verdict["state"] != "warning"), verdict  # no rebalance runs
    assert ("all is well" in verdict["summary"]) == (not verdict["warnings"]), verdict
    warnings = [(warning["id"], warning["node"]) for warning in verdict["warnings"]]
    tolerance = verdict["tolerance"]
    return essence(verdict["state"], tolerance["can_stop"], tolerance["can_fail"], warnings)


def of_command(host):
    members = json.loads(fetch(host, "members"))
    run = subprocess.run(["toystore", "--node", f"{host}:{members[0]['rpc_port']}", "--json", "status"],
                         capture_output=True, text=True, check=False)
    verdict = json.loads(run.stdout)["health"]
    assert run.returncode == (0 if verdict["healthy"] else 1), run
    assert all(warning["line"] in run.stderr for warning in verdict["warnings"]), run
    return of_json(verdict)


def of_route(host):
    return of_json(json.loads(fetch(host, "cluster")))


def of_status(host):
    verdict = json.loads(fetch(host, "status"))["health"]
    return of_json(verdict) if verdict else "unknown"


def of_metrics(host):
    text = fetch(host, "metrics")
    values = dict(re.findall(r"^toystore_cluster_(\w+) (\S+)$", text, re.M))
    warnings = re.findall(r'^toystore_cluster_warning\{id="(\w+)",node="([^"]*)"', text, re.M)
    if values["verdict_known"] != "1":
        return "unknown"
    state = "warning" if values["healthy"] == "0" else "advisory" if warnings else "well"
    return essence(state, values.get("can_stop_nodes"), values.get("can_fail_nodes"), warnings)


with concurrent.futures.ThreadPoolExecutor(16) as pool:
    futures = {f"{ask.__name__} {host}": pool.submit(ask, host)
               for host in sys.argv[1:] for ask in (of_command, of_route, of_status, of_metrics)}
results = {name: future.result() for name, future in futures.items()}
if len(set(results.values())) != 1:
    sys.exit(str(results))
print(*set(results.values()))
