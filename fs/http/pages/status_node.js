/* The sections that come from the serving node's own reports: its counters, the rebalance, the ring
 * and the members. */

/* ---- this node ---- */

let last = null; /* {id, served, at_ms}: the count of requests in the last report */

/* Returns the requests per second since the last report; null at first and after a restart. */
function request_rate(status) {
    const now = {id: status.id, served: status.requests_served, at_ms: performance.now()};
    const before = last;
    last = now;
    if (before === null || before.id !== now.id || before.served > now.served)
        return null;
    return (now.served - before.served) * 1000 / (now.at_ms - before.at_ms);
}

function show_facts(status) {
    const rate = request_rate(status);
    const hints = status.hints_for.map((owner) =>
        `${count(owner.hints)} for ${called(owner)}` +
        (owner.oldest_s > 0 ? `, for ${duration(owner.oldest_s)}` : ""));
    show("facts",
         fact("Requests per second", rate === null ? "..." : count(Math.round(rate)),
              "including those of other members"),
         fact("Keys", count(status.keys), "stored here"),
         fact("Pending hints", count(status.hints), hints.join("; ")),
         fact("Conflicts", count(status.conflicts_stored), "since this node started" +
              (status.conflicts_stored > 0 ? "; see .toystore/conflicts in a mount" : "")));
}

/* ---- rebalancing ---- */

function movement_line(movement, absent) {
    const {partitions_taken: taken, partitions_owned: owned} = movement;
    const text = `${called(movement)} has copied ${count(taken)} of ${count(owned)} partitions`;
    if (absent.includes(called(movement)))
        return html("li", {}, `${text} and does not answer; other nodes keep the rest`);
    return html("li", {}, html("label", {}, text, html("progress", {max: owned, value: taken})));
}

function show_moves(status) {
    const lines = status.movements.map((movement) => movement_line(movement, status.absent));
    for (const member of status.leaving)
        lines.push(html("li", {}, `${called(member)} is leaving`));
    if (status.keys_to_give > 0)
        lines.push(html("li", {}, `${status.name} has yet to hand over ` +
                                  plural(status.keys_to_give, "key", "keys")));
    if (status.chunks_to_fetch > 0)
        lines.push(html("li", {}, `${status.name} has yet to fetch ` +
                                  plural(status.chunks_to_fetch, "chunk", "chunks")));
    if (status.conversion === "running")
        lines.push(html("li", {}, html("label", {}, `${status.name} is converting its chunks to pack files`,
                                       html("progress", {max: 1000, value: status.conversion_permille}))));
    if (lines.length === 0 && status.moving)
        lines.push(html("li", {}, `In progress; ${status.name} has no progress reports`));
    show("moves", ...(lines.length > 0 ? lines : [html("li", {}, "None in progress")]));
}

/* ---- ring and members ---- */

const numbers = new Map(); /* id of a member of the ring -> its number, which it keeps */

function number_of(id) {
    if (!numbers.has(id))
        numbers.set(id, numbers.size + 1);
    return numbers.get(id);
}

/* Neighbours differ most: each hue is a golden angle from the one before. */
const colour_of = (id) => `oklch(0.55 0.14 ${Math.round(number_of(id) * 137.5) % 360})`;

const by_name = (a, b) => called(a).localeCompare(called(b), "en", {numeric: true});

/* `from` and `size` in percent of the circle. */
function arc(member, from, size, kind) {
    return svg("circle", {class: `arc ${kind}`, r: 85, pathLength: 100, transform: "rotate(-90)",
                          stroke: colour_of(member.id), "stroke-dasharray": `${size} 100`,
                          "stroke-dashoffset": -from});
}

function arc_label(member, at) {
    const angle = (at / 100 - 0.25) * 2 * Math.PI;
    return svg("text", {x: 110 * Math.cos(angle), y: 110 * Math.sin(angle)},
               `${number_of(member.id)}${member.alive ? "" : " \u2715"}`);
}

function show_ring(layout, status) {
    const copies = layout.members.reduce((sum, member) => sum + member.owns, 0) || 1;
    const present = Math.min(layout.replicas, layout.members.length), shapes = [];
    const gap = layout.members.length > 1 ? 0.5 : -1; /* one alone closes the circle */
    let from = 0;
    for (const member of layout.members) {
        const share = 100 * member.owns / copies, size = Math.max(share - gap, 0);
        const movement = status.movements.find((one) => one.id === member.id);
        const taken = movement ? movement.partitions_taken / movement.partitions_owned : 1;
        shapes.push(svg("g", {}, svg("title", {}, called(member)),
                        arc(member, from, size, "pale"),
                        arc(member, from, member.alive ? size * taken : 0, ""),
                        arc_label(member, from + share / 2)));
        from += share;
    }
    show("ring", ...shapes,
         svg("text", {y: -9}, plural(layout.partitions, "partition", "partitions")),
         svg("text", {y: 9}, plural(present, "replica", "replicas") + " of each"));
    show("why", ...layout.why.map((sentence) => html("li", {}, sentence)));
}

const STATE_KINDS = {alive: "", suspect: "busy", dead: "bad", left: "faint"};

function state_cell(member, status) {
    const word = member.state === "left" ? "stopped" : member.state;
    const cell = html("td", {class: STATE_KINDS[member.state] || ""}, word);
    const add_note = (text) => cell.append(html("small", {}, text));
    if (!member.storing)
        add_note("client");
    if (member.role === "witness" || member.role === "standby")
        add_note(member.role);
    if (status.leaving.some((one) => one.id === member.id))
        add_note("leaving");
    if (status.clocks_ahead.includes(member.name))
        add_note(`clock ${duration(Math.round(member.clock_ahead_ms / 1000))} ahead`);
    return cell;
}

/* `place`: the member in the layout; undefined: it owns nothing. */
function member_row(member, place, status) {
    const name = html("th", {scope: "row"});
    if (place) {
        const key = html("span", {class: "key"}, String(number_of(member.id)));
        key.style.background = colour_of(member.id);
        name.append(key);
    }
    const address = `${member.host}:${member.rpc_port}`;
    name.append(called(member), html("small", {}, address === member.name ? "" : address));
    if (mount_points.get(member.id))
        name.append(html("small", {}, `mounted at ${mount_points.get(member.id)}`));
    return html("tr", {}, name, state_cell(member, status), html("td", {}, member.zone || "-"),
                html("td", {class: "number"}, place ? count(place.owns) : "-"));
}

/* Lists the storage nodes by their numbers, and then the clients. */
function show_members(members, layout, status) {
    const place_of = (member) => layout.members.find((one) => one.id === member.id);
    const owners = members.filter(place_of), others = members.filter((one) => !place_of(one));
    owners.sort((a, b) => number_of(a.id) - number_of(b.id));
    others.sort(by_name);
    show("members", ...[...owners, ...others].map((one) => member_row(one, place_of(one), status)));
}

function show_node(status, members, ring) {
    const layout = ring.layouts.at(-1) || {members: [], partitions: 0, replicas: 0, why: []};
    layout.members.sort(by_name).forEach((member) => number_of(member.id)); /* new ones come last */
    layout.members.sort((a, b) => number_of(a.id) - number_of(b.id));
    show("cluster", status.cluster_name);
    show("node", `This node: ${status.name}`);
    show_facts(status);
    show_moves(status);
    show_ring(layout, status);
    show_members(members, layout, status);
}
