/* Builds elements and formats values. Text from the cluster reaches the page only as text nodes. */
const HTML = "http://www.w3.org/1999/xhtml", SVG = "http://www.w3.org/2000/svg";

/* String children become text nodes, so they are never parsed as markup. */
function make(space, tag, attributes, ...children) {
    const element = document.createElementNS(space, tag);
    for (const name in attributes)
        element.setAttribute(name, attributes[name]);
    element.append(...children);
    return element;
}

const html = (tag, attributes, ...children) => make(HTML, tag, attributes, ...children);
const svg = (tag, attributes, ...children) => make(SVG, tag, attributes, ...children);

/* Replaces the children of an element. If they are unchanged, it leaves them alone, which keeps a
 * selection and does not make a screen reader repeat them. */
function show(id, ...children) {
    const element = document.getElementById(id), wanted = element.cloneNode(false);
    wanted.append(...children);
    if (!element.isEqualNode(wanted))
        element.replaceChildren(...wanted.childNodes);
}

const count = (number) => number.toLocaleString("en");
const plural = (number, one, many) => `${count(number)} ${number === 1 ? one : many}`;
const called = (member) => member.name || member.id;

function duration(seconds) {
    if (seconds < 120)
        return `${seconds} s`;
    return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

const date = (unix_s) => local_time(new Date(unix_s * 1000));

function size(bytes) {
    const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
    const unit = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
    return `${(bytes / 1024 ** unit).toFixed(unit === 0 ? 0 : 1)}\u00a0${units[unit]}`;
}

function fact(name, value, note) {
    return html("div", {}, html("dt", {}, name),
                html("dd", {}, html("b", {}, value), html("small", {}, note)));
}
