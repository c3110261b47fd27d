/* Polls the reports, and shows the banner.
 *
 * Invariant: the banner is green only if the last request for the cluster's report succeeded, the
 * report is younger than STALE_MS, and its state is "well". The cluster's report can wait for a
 * stalled member, so the serving node's own reports are polled separately. */
const PERIOD_MS = 2000, TIMEOUT_MS = 15000, STALE_MS = 20000;
const HEADLINES = {well: "All is well", advisory: "Working, with advisory warnings",
                   warning: "Needs attention"};

async function fetch_report(name) {
    /* The page's own URL may have a password, and fetch() refuses such a URL. */
    const url = new URL(`.toystore/${name}`, location.origin + location.pathname);
    const answer = await fetch(url, {cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS)});
    if (!answer.ok)
        throw new Error(`HTTP status ${answer.status}: ${(await answer.text()).trim().slice(0, 200)}`);
    return answer.json();
}

/* A feed keeps the element `id` up to date. `load` fills it, and returns {age_seconds, ...}. */
const cluster_feed = {id: "cluster-sections", async load() {
    const report = await fetch_report("cluster");
    if (!(report.state in HEADLINES) || !Number.isFinite(report.age_seconds))
        throw new Error("The report has an unknown format; reload this page");
    show_cluster(report);
    return report;
}};

const node_feed = {id: "node-sections", async load() {
    const [status, members, ring] = await Promise.all(["status", "members", "ring"].map(fetch_report));
    show_node(status, members, ring);
    return {age_seconds: 0};
}};

/* The monotonic clock stops while the computer sleeps, and the wall clock can be set back. */
function age_ms(feed) {
    const elapsed_ms = Math.max(Date.now() - feed.wall_ms, performance.now() - feed.monotonic_ms);
    return feed.report.age_seconds * 1000 + elapsed_ms;
}

const is_current = (feed) => Boolean(feed.report) && !feed.error && age_ms(feed) < STALE_MS;

function show_banner(kind, headline, detail) {
    document.getElementById("health").className = kind;
    show("health", html("b", {}, headline), html("span", {}, detail));
    document.title = `${headline} - toystore`;
}

function show_freshness() {
    const {report, error, wall_ms} = cluster_feed;
    const time = report && local_time(new Date(wall_ms - report.age_seconds * 1000), true);
    for (const feed of [cluster_feed, node_feed]) {
        document.getElementById(feed.id).hidden = !feed.report;
        document.getElementById(feed.id).classList.toggle("old", !is_current(feed));
    }
    if (is_current(cluster_feed)) {
        show_banner(KINDS[report.state], HEADLINES[report.state], report.summary);
        show("seen", `Reported at ${time}.`, node_feed.error ?
             ` The sections about this node and the ring are out of date: ${node_feed.error}.` : "");
    } else if (report || error) {
        show_banner("bad", "State unknown", "This node has sent no current report. " +
                    "Open the page of another node, or run toystore status.");
        show("seen", error ? `${error}. Retrying. ` : "",
             report ? `The data below is from ${time} and out of date.` : "");
    }
}

async function poll(feed) {
    clearTimeout(feed.timer);
    if (feed.loading || document.hidden)
        return; /* the running call sets the timer; a hidden page polls when it is shown again */
    feed.loading = true;
    try {
        Object.assign(feed, {report: await feed.load(), error: null, wall_ms: Date.now(),
                             monotonic_ms: performance.now()});
    } catch (error) {
        feed.error = error.name === "TimeoutError" ? `No answer within ${TIMEOUT_MS / 1000} s` :
                                                     error.message || error.name;
    }
    feed.loading = false;
    feed.timer = setTimeout(poll, PERIOD_MS, feed);
    show_freshness();
}

function poll_all() {
    show_freshness();
    poll(cluster_feed);
    poll(node_feed);
}

document.addEventListener("visibilitychange", poll_all);
setInterval(show_freshness, 1000);
poll_all();
