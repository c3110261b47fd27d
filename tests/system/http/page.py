"""page.py CHROMIUM WORK URL PID1 PID2: the checks of page.sh, in one browser. The page is node 1's."""
import json
import os
import signal
import subprocess
import sys
import urllib.parse

from browser import Browser

chromium, work, url = sys.argv[1:4]
pid_of = {1: int(sys.argv[4]), 2: int(sys.argv[5])}
IMAGE = "<img src=x onerror=alert(1)>"
SCRIPT = "</table><script>document.title='broken'</script>"
browser = Browser(chromium, work)
texts = browser.texts


def toystore(*words):
    return subprocess.run(["toystore", "--secret-file", f"{work}/secret", "--node", "127.0.0.2:3001", *words],
                          capture_output=True, text=True)


def shows(selector, *words):
    browser.wait(f"{selector} has {words}", lambda: any(all(word in text for word in words) for text in texts(selector)))


def wait_for_banner(kind, headline):
    browser.wait(headline, lambda: texts(f"#health.{kind} b") == [headline] and
                 browser.evaluate("document.title") == f"{headline} - toystore")


def has_no_markup_from_names():
    assert browser.evaluate("document.querySelectorAll('img, #evil, [onload], main script').length") == 0


def has_nothing_green():
    assert browser.evaluate("""(() => {
        const probe = document.body.appendChild(document.createElement("i"));
        probe.style.color = "var(--good)";
        const green = getComputedStyle(probe).color;
        probe.remove();
        return [...document.querySelectorAll("body *")].every((one) => getComputedStyle(one).color !== green);
    })()"""), "something is green"


def replace_report(body):
    """Makes the page's requests for the cluster's report call a function with this body."""
    browser.evaluate("window.real_fetch ??= fetch.bind(window); window.fetch = async (url, options) => {"
                     "if (!url.pathname.endsWith('/cluster')) return real_fetch(url, options);"
                     f"const report = await (await real_fetch(url, options)).json(); {body} }}")


def check_healthy_cluster():
    browser.open(url)
    wait_for_banner("good", "All is well")
    browser.wait("members, and no warnings", lambda: texts("#members tr") and not texts("#warnings-section"))
    shows("#health", "3 of 3 nodes")
    shows("#overview div", "Nodes that can fail 1")
    shows("#overview div", "Nodes that can be lost 1")
    shows("#overview div", "Stored", "MiB", "in large files on all nodes")
    assert len(texts(".node")) == 3 and browser.evaluate("document.querySelectorAll('.arc.pale').length") == 3
    shows(".node", IMAGE, f"{work}/d1 ok metadata and chunks")
    shows(".node", SCRIPT, f"{work}/d2 ok metadata", f"{work}/hdd ok chunks", " MiB")
    shows("#members tr", IMAGE, "127.0.0.2:3001", '"><b id=evil>&lt;')
    shows("#members tr", SCRIPT, "'><svg onload=alert(2)>")
    shows("#snapshots li", "<b id=evil>")
    shows("#backups li", "Last backup", "ago", "ok")
    shows("#mirrors li", "Mirror docs (source)", "ago", "ok")
    has_no_markup_from_names()
    browser.check_layout("well")


def check_reports_that_cannot_be_trusted():
    for body, reason in (("return new Response('out of order', {status: 503})", "503: out of order"),
                         ("return Response.json({...report, state: 'new'})", "unknown format"),
                         ("return Response.json({...report, age_seconds: 600})", "out of date")):
        replace_report(body)
        browser.wait(reason, lambda: reason in texts("#seen")[0] and ("Retrying" in texts("#seen")[0]) != ("600" in body))
        wait_for_banner("bad", "State unknown")
        has_nothing_green()
    replace_report("return Response.json({...report, snapshots: null, mirrors: null, percent_full: null,"
                   "tolerance: {can_stop: null, can_fail: null}})")
    wait_for_banner("good", "All is well")
    assert texts("#snapshots") == texts("#mirrors") == ["unknown"]
    shows("#overview", "Nodes that can fail unknown", "Nodes that can be lost unknown", "Full unknown")
    replace_report("return Response.json({...report, tolerance: {can_stop: 0, can_fail: 1}})")
    shows("#overview", "Nodes that can fail 0", "Nodes that can be lost 1")
    replace_report("return Response.json({...report, members: report.members.map((one) => "
                   "({...one, mount_point: '/mnt/<b id=evil>'}))})")
    shows("#members tr", "mounted at /mnt/<b id=evil>")
    replace_report("return Response.json({...report, mirrors: [report.mirrors[0], report.mirrors[0]]})")
    shows("#mirrors li", "Mirror docs-")  # only the full names can tell two mirrors of one directory apart
    # The computer sleeps for an hour, and its next request hangs.
    replace_report("window.hangs = true; await new Promise(() => {})")
    browser.wait("a hanging request", lambda: browser.evaluate("window.hangs"))
    browser.evaluate("{ const now = Date.now; Date.now = () => now() + 3600e3; }")
    browser.wait("a stale report", lambda: texts("#health.bad b") == ["State unknown"], seconds=15)


def check_file_browser():
    browser.open(url)
    browser.follow("nav a")
    browser.follow("a[href='./docs/?list']")
    shows("#entries tr", "<img src=x>[0xFF]")
    has_no_markup_from_names()
    browser.check_layout("directory")
    browser.follow("a[href='./report.txt?versions']")
    rows = texts("#versions tr")
    assert len(rows) == 3 and rows[0].startswith("Current"), rows
    assert [row.split()[-3] for row in rows] == ["5", "6", "3"], rows
    browser.check_layout("versions")
    browser.call("Page.setDownloadBehavior", behavior="allow", downloadPath=f"{work}/downloads")
    browser.tab_to("#versions tr:last-child a")
    browser.press("Enter")
    saved = f"{work}/downloads/report.txt"
    browser.wait("the download", lambda: os.path.exists(saved) and open(saved).read() == "one")

    browser.open(url + "docs/")
    browser.prompt_answer = "deleted #1"
    browser.follow("#deleted")
    shows("main", "No file has this name now", "4 bytes Download")

    browser.open(url + "docs/")
    chooser = browser.call("Runtime.evaluate", expression="document.getElementById('upload')")["result"]
    os.rename(saved, f"{work}/uploaded")
    browser.loads_page(lambda: browser.call("DOM.setFileInputFiles", files=[f"{work}/uploaded"], objectId=chooser["objectId"]))
    shows("#entries tr", "uploaded", "3 bytes")

    browser.open(url + "many/")
    first = texts("#entries bdi")
    browser.follow("a[rel=next]")
    browser.check_layout("pages")
    second = texts("#entries bdi")
    assert len(first) == 1000 and sorted(map(int, first + second)) == list(range(1, 1101))
    assert texts("a[rel=next]") == []
    browser.follow("a[rel=first]")
    wanted = max(second, key=int)
    browser.tab_to("#filter")
    browser.call("Input.insertText", text=wanted)
    assert texts("#entries bdi") == []
    browser.loads_page(lambda: browser.press("Enter"))
    assert texts("#entries bdi") == [wanted]


def check_failing_mirror():
    browser.open(url)
    assert toystore("mirror", "docs", "--state", f"{work}/mirror", "--", "false").returncode != 0
    wait_for_banner("busy", "Working, with advisory warnings")
    shows("#warnings li.busy", "Advisory", "mirror docs-", "Remedy: ")
    shows("#mirrors li", "source", "failing")


def check_dead_disk_of_another_node():
    subprocess.run(["umount", "-l", f"{work}/hdd"], check=True)
    browser.wait("the dead disk", lambda: f"{work}/hdd absent" in texts(".disk .line"))
    wait_for_banner("bad", "Needs attention")
    shows("#warnings li.bad", SCRIPT, f"{work}/hdd", "Remedy: mount or reconnect")
    shows(".node", SCRIPT + " warning", "use unknown")
    status = toystore("status")
    assert status.returncode == 1
    for text in texts("#warnings li.bad :is(.problem, .remedy)"):
        if "hdd" in text or "reconnect" in text:
            assert text.removeprefix("Remedy: ") in status.stderr, f"toystore status lacks {text}: {status.stderr}"
    has_no_markup_from_names()
    browser.check_layout("dead-disk")


def check_dead_nodes():
    os.kill(pid_of[2], signal.SIGKILL)
    browser.wait("the dead node", lambda: SCRIPT + " dead" in texts(".node > .line") and texts("#members td.bad") == ["dead"])
    shows(".node", SCRIPT, "Down since 20", "Disks unknown")
    shows("#warnings li.bad", SCRIPT)
    shows("#overview div", "Nodes that can fail 0")
    has_no_markup_from_names()
    browser.check_layout("dead-node")
    os.kill(pid_of[1], signal.SIGKILL)
    wait_for_banner("bad", "State unknown")
    shows("#seen", "out of date")
    has_nothing_green()
    browser.check_layout("no-report")


check_healthy_cluster()
check_reports_that_cannot_be_trusted()
check_file_browser()
check_failing_mirror()
check_dead_disk_of_another_node()
check_dead_nodes()
assert not browser.errors, json.dumps(browser.errors)
hosts = {urllib.parse.urlsplit(request).hostname for request in browser.requests}
assert hosts <= {"127.0.0.1", None}, f"the pages load from {hosts}"
browser.close()
