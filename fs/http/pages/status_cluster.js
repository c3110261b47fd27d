/* The sections that come from /.toystore/cluster. They only display that report: every state and
 * warning is the server's. A value of null, or a missing one, is shown as unknown. */
const UNKNOWN = "unknown";
const known = (value, format) => value === null || value === undefined ? UNKNOWN : format(value);
const percent = (number) => `${number}\u00a0%`;
const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const item = (...children) => html("li", {}, ...children);
const line = (...children) => html("div", {class: "line"}, ...children);
const note = (text) => html("small", {}, text);

/* The colours of the state words in the report. Other words get no colour. */
const KINDS = {well: "good", ok: "good", advisory: "busy", draining: "busy", overdue: "busy",
               unknown: "busy", warning: "bad", absent: "bad", failed: "bad", failing: "bad",
               dead: "bad"};
const state_word = (word) => html("span", {class: KINDS[word] || "faint"}, word.replace("_", " "));

/* ---- warnings and overview ---- */

function warning_item(warning) {
    const label = (warning.advisory ? "Advisory" : "Warning") + (warning.node ? `: ${warning.node}` : "");
    const element = html("li", {class: warning.advisory ? "busy" : "bad"}, html("b", {}, label),
                         html("p", {class: "problem"}, warning.text));
    if (warning.remedy)
        element.append(html("p", {class: "remedy"}, html("b", {}, "Remedy: "), warning.remedy));
    return element;
}

/* No node counts the bytes of small files, which are in its database. So the note has the usage of
 * the file systems too. */
function stored_fact(members) {
    const nodes = members.filter((member) => member.storing && member.in_ring !== false);
    const measured = nodes.filter((node) => node.disks);
    const sum = (items, value) => items.reduce((total, one) => total + value(one), 0);
    if (measured.length === 0)
        return fact("Stored", UNKNOWN, "");
    const chunks = sum(measured, (node) => sum(node.disks, (disk) => disk.chunk_bytes));
    const total = sum(measured, (node) => node.disk_bytes), free = sum(measured, (node) => node.disk_free_bytes);
    const where = measured.length < nodes.length ? "on the nodes that answer" : "on all nodes";
    return fact("Stored", size(chunks), `in large files ${where}, with copies and snapshots; ` +
                                        `their disks have ${size(total - free)} of ${size(total)} in use`);
}

function show_overview(report) {
    const {can_stop, can_fail, replicated, coded} = report.tolerance;
    const classes = `replicated: ${known(replicated, count)}, erasure-coded: ${known(coded, count)}`;
    const witnesses = report.witnesses ? report.witnesses.active + report.witnesses.standby : 0;
    show("overview",
         fact("Storage nodes up", `${count(report.nodes_up)} of ${count(report.nodes)}`,
              report.witnesses ? `including ${plural(witnesses, "witness", "witnesses")}` : ""),
         fact("Nodes that can fail", known(can_stop, count), "while reads and writes go on"),
         fact("Nodes that can be lost", known(can_fail, count),
              coded === undefined ? "without losing data" : `without losing data (${classes})`),
         fact("Copies", known(report.copies, count), ""),
         stored_fact(report.members),
         fact("Full", known(report.percent_full, percent), "where writes would stop first"));
}

/* ---- disks ---- */

const ROLES = {metadata: "metadata", chunks: "chunks", both: "metadata and chunks"};

function gauge(full_percent) {
    const bar = html("div", {});
    bar.style.width = `${full_percent}%`;
    return html("div", {class: "gauge", "aria-hidden": true}, bar);
}

/* Members before protocol version 6 report only the sizes. */
function percent_full(disk) {
    if (disk.full_percent !== undefined)
        return disk.full_percent;
    return disk.size_bytes > 0 ? Math.round(100 * (1 - disk.free_bytes / disk.size_bytes)) : null;
}

function disk_item(disk) {
    const full = percent_full(disk), notes = [];
    const use = full === null ? `use ${UNKNOWN}` : `${percent(full)} of ${size(disk.size_bytes)}`;
    if (disk.problem)
        notes.push(disk.problem);
    if (disk.write_errors > 0)
        notes.push(plural(disk.write_errors, "write error", "write errors"));
    if (disk.missing_chunks > 0)
        notes.push(plural(disk.missing_chunks, "missing chunk", "missing chunks"));
    if (disk.file_system && disk.file_system !== disk.path)
        notes.push(`same file system as ${disk.file_system}`);
    if (disk.role !== "metadata")
        notes.push(`last scrub: ${disk.last_scrub_s ? date(disk.last_scrub_s) : "never"}`);
    return html("li", {class: "disk"}, line(html("span", {}, disk.path), state_word(disk.state)),
                full === null ? "" : gauge(full), line(note(ROLES[disk.role] || ""), note(use)),
                ...notes.map(note));
}

function disk_items(member) {
    if (!member.disks)
        return [item(`Disks ${UNKNOWN}: this node has sent no report`)];
    if (member.disks.length === 0)
        return [item("This node reports no disk")];
    const items = member.disks.map(disk_item);
    if (member.disks.every((disk) => disk.role === undefined))
        items.push(item(line(html("span", {}, "Data directory"), state_word(UNKNOWN)),
                        note("upgrade this node to have it measured separately")));
    return items;
}

const WITNESS_ROLES = {witness: "witness: stores no large files", standby: "witness on standby"};

function node_card(member) {
    const state = member.state === "alive" ? member.health : member.state;
    const role = member.role in WITNESS_ROLES ? [item(note(WITNESS_ROLES[member.role]))] : [];
    const down = member.down ? [item(`Down since ${member.down.exact ? "" : "before "}${date(member.down.since_s)}`)] : [];
    return html("div", {class: "node"},
                line(html("h3", {}, called(member)), state_word(state === "left" ? "stopped" : state)),
                html("ul", {}, ...role, ...down, ...disk_items(member)));
}

/* ---- snapshots, backups and mirrors ---- */

function snapshot_items(snapshots) {
    if (!snapshots)
        return [item(state_word(UNKNOWN))];
    if (!snapshots.enabled)
        return [item("Off. To turn them on, run ", html("code", {}, "toystore config history on"))];
    const dated = (label, time_s) => item(line(label, note(known(time_s, date))));
    const range = snapshots.count === 0 ? [] :
        [dated(note("newest"), snapshots.newest_s), dated(note("oldest"), snapshots.oldest_s)];
    return [item(plural(snapshots.count, "snapshot", "snapshots")), ...range,
            ...snapshots.named.map((named) => dated(html("span", {}, named.name), named.time_s))];
}

function job_item(job) {
    const is_in_text = job.text.endsWith(`: ${job.state}`); /* "last backup: none" */
    return item(line(html("span", {}, sentence(job.text)), is_in_text ? "" : state_word(job.state)));
}

/* A mirror's name ends with two ids. They are shown only where they tell two mirrors apart. */
function mirror_item(mirror, _index, mirrors) {
    const short_name = ({name}) => name.replace(/(-[0-9a-f]{8}){2}$/, "");
    const is_unique = mirrors.filter((other) => short_name(other) === short_name(mirror)).length === 1;
    const text = is_unique ? mirror.text.replace(mirror.name, () => short_name(mirror)) : mirror.text;
    return job_item({...mirror, text});
}

function mirror_items(mirrors) {
    if (!mirrors)
        return [item(state_word(UNKNOWN))];
    return mirrors.length === 0 ? [item("No mirror is set up")] : mirrors.map(mirror_item);
}

let mount_points = new Map(); /* id of a mount -> its directory, for the table of members */

function show_cluster(report) {
    mount_points = new Map(report.members.map((member) => [member.id, member.mount_point]));
    document.getElementById("warnings-section").hidden = report.warnings.length === 0;
    show("warnings", ...report.warnings.map(warning_item));
    show_overview(report);
    show("disks", ...report.members.filter((member) => member.storing).map(node_card));
    show("snapshots", ...snapshot_items(report.snapshots));
    show("backups", job_item(report.backup), item(sentence(report.last_check.text)));
    show("mirrors", ...mirror_items(report.mirrors));
}
