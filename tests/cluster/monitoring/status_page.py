"""What the status page and Prometheus say while ranks stop and return: see test_status_page.sh."""
import json
import os
import re
import signal
import subprocess
import sys
import time
import urllib.parse

from browser import Browser, direct

system, mount, prefix, telemetry_port, prometheus_port = sys.argv[1:]
PAGE = f"http://localhost:{telemetry_port}/"
ODD_GROUP, ODD_PLACE = '/<img src=x>"\\', "<b>ü"


def dmg(*words):
    subprocess.run(["dmg", "-o", f"{system}/etc/daos_control.yml", *words], check=True)


def query(expression):
    url = f"http://127.0.0.1:{prometheus_port}/api/v1/query?" + urllib.parse.urlencode({"query": expression})
    with direct.open(url) as answer:
        return json.load(answer)["data"]["result"]


def engines_down():
    return [row["metric"]["rank"] for row in query('ALERTS{alertname="DaosEngineDown", alertstate="firing"}')]


def await_all(**conditions):
    """Prints how long each took. The limit only ends a test that hangs."""
    begin = time.monotonic()
    while conditions:
        assert time.monotonic() - begin < 180, (list(conditions), page.texts("#health"))
        for name, holds in list(conditions.items()):
            try:
                if holds():
                    print(f"{name}: {time.monotonic() - begin:.1f} s", flush=True)
                    del conditions[name]
            except OSError:  # Prometheus is still starting
                pass
        time.sleep(0.2)


def page_says(text):
    return lambda: text in page.texts("#health")[0]


def await_health():
    await_all(page_healthy=page_says("The system is healthy"), no_alert=lambda: not engines_down())


def names_stay_text():
    assert ODD_GROUP in page.texts("#ranks h3") and any(ODD_PLACE in text for text in page.texts(".rank"))
    assert page.texts("#ranks img") == []
    assert ODD_GROUP + "/" + ODD_PLACE in [row["metric"]["fault_domain"] for row in query("daos_rank_info")]


def writes_are_plotted():
    with open(f"{mount}/file", "wb") as file:
        file.write(bytes(1 << 20))
        os.fsync(file.fileno())
    return any(point["write"]["bytes"] > 0 for point in page.evaluate("shown.history")) and page.evaluate(
        "[...document.querySelectorAll('#plots path.write')].every(path => path.getAttribute('d').includes('L'))")


def rules_and_panels_name_real_metrics():
    with direct.open(PAGE + "metrics") as answer:
        metrics = answer.read()
    subprocess.run(["promtool", "check", "metrics"], input=metrics, check=True)
    known = set(re.findall(r"^\w+", metrics.decode(), re.M))
    known |= {"daos_client_request_bytes_total", "daos_health_finding", "daos_quota_fullest_percent"}
    known |= set(re.findall(r"^# TYPE (daos_job_\w+)", metrics.decode(), re.M))  # they have samples only under load
    with open(f"{prefix}/share/daos/monitoring/dashboard.json") as file:
        panels = [target["expr"] for panel in json.load(file)["panels"] for target in panel["targets"]]
    with open(f"{prefix}/share/daos/monitoring/alerts.yml") as file:
        rules = re.findall(r"expr: (.*)", file.read())
    assert set(re.findall(r"daos_\w+", " ".join(panels + rules))) <= known
    panels = [text.replace("$pool", "tank").replace("$__rate_interval", "5m") for text in panels]
    await_all(jobs_shown=lambda: writes_are_plotted() and "requests/s" in page.texts("#jobs")[0],
              panels_have_data=lambda: writes_are_plotted() and all(query(text) for text in panels if "daos_client" not in text))


LARGE_SYSTEM = """(() => {
  const ranks = Array.from({ length: arguments[0] }, (_, i) => ({ ...shown.ranks[0], rank: i, leader: i === 0,
    server: `n${i % 1024}`, fault_domain: `/n${i % 1024}`, state: i >= 900 && i < 940 ? "stopped" : "joined" }));
  const row = { type: "group", pool: "tank", bytes: 5e9, files: 7, quota_bytes: 0, quota_files: 0 };
  draw({ ...shown, ranks, usage: [{ ...row, name: "free" }, { ...row, name: "limited", quota_bytes: 1e10 }],
    problems: [{ kind: "device_slow", severity: "warning", ranks: [77], text: "A device of rank 77 stalls." }] });
  const all = (selector) => [...document.querySelectorAll(selector)];
  return [all("#ranks")[0].getBoundingClientRect().bottom, all(".squares span").map((node) => node.className),
    all(".rank b")[0].textContent, all("#usage .bar :last-child").map((node) => node.style.width)];
})()"""


def a_large_system():
    page.resize(1366, 768)
    for rank_nr in 1024, 4096:
        bottom, tones, first, bars = page.evaluate(LARGE_SYSTEM, rank_nr)
        assert bottom <= 768 and first == "Rank 900", (bottom, first)
        assert tones == ["critical"] * 40 + ["warning"] + ["good"] * (rank_nr - 41)
        assert bars == ["50%"], bars
    await_health()


def a_stopped_rank():
    dmg("system", "stop", "--ranks=3")
    await_all(page_stopped=page_says("Rank 3 is stopped"), alert_stopped=lambda: engines_down() == ["3"])
    await_all(page_degraded=page_says("Pool tank is degraded"), event=lambda: "rank 3 is down" in page.texts("#events")[0])
    assert page.texts("#problems li > p")[0] == "Rank 3 is stopped." and "is degraded" in page.texts(".effects")[0]
    page.resize(360, 740)
    assert page.evaluate("[...document.querySelectorAll('main *')].every(node => node.getBoundingClientRect().right <= 360)")
    page.resize(1366, 768)
    dmg(*page.texts("#problems code")[0].split()[1:])
    await_health()


def a_suspended_leader():
    leader = next(rank for rank in page.evaluate("shown.ranks") if rank["leader"])
    with open(f"{system}/run/daos_server.pid") as file:
        engines = subprocess.check_output(["pgrep", "-aP", file.read().strip()], text=True).splitlines()
    pid, = (int(line.split()[0]) for line in engines if f"--fault-domain={leader['fault_domain']} " in line + " ")
    os.kill(pid, signal.SIGSTOP)
    await_all(page_suspended=page_says(f"Rank {leader['rank']} does not answer"),
              alert_suspended=lambda: engines_down() == [str(leader["rank"])])
    os.kill(pid, signal.SIGCONT)
    await_health()


def a_drained_rank():
    dmg("pool", "drain", "tank", "--ranks=2", "--wait")
    await_all(page_drained=page_says("drained targets on rank 2"), rebuild=lambda: "Rebuild done" in page.texts("#pools")[0])
    assert page.texts("#problems code") == ["dmg pool reintegrate tank --ranks=2"]


def a_stopped_system():
    dmg("system", "stop")
    await_all(page_no_service=page_says("The management service does not answer"), alerts=lambda: len(engines_down()) == 4)
    assert page.errors() == []
    with open(f"{system}/run/daos_server.pid") as file:
        os.kill(int(file.read()), signal.SIGTERM)
    await_all(page_no_server=page_says("The server does not answer"),
              alert_no_server=lambda: query('ALERTS{alertname="DaosServerDown", alertstate="firing"}'))


with Browser() as page:
    page.open(PAGE)
    await_all(scraped=lambda: query("daos_rank_info"))
    await_health()
    assert len(page.texts(".rank.good")) == 4 and "Bulk" in page.texts(".pool")[0]
    names_stay_text()
    await_all(plotted=writes_are_plotted)
    rules_and_panels_name_real_metrics()
    a_large_system()
    a_stopped_rank()
    a_suspended_leader()
    a_drained_rank()
    a_stopped_system()
