/* The directory page: filters the rows as you type, and uploads files. */
const element = (id) => document.getElementById(id);
const rows = Array.from(element("entries").rows);
/* The page's own URL may have a password, and fetch() refuses such a URL. */
const url_of = (name) => location.origin + location.pathname + encodeURIComponent(name);

function say(text, bad) {
    element("said").hidden = text === "";
    element("said").className = bad ? "bad" : "faint";
    element("said").textContent = text;
}

/* ---- the filter ---- */

const names = rows.map((row) => row.cells[0].textContent.toLowerCase());

function filter() {
    const wanted = element("filter").value.toLowerCase();
    let shown = 0;
    rows.forEach((row, index) => {
        row.hidden = !names[index].includes(wanted);
        shown += !row.hidden;
    });
    say(wanted === "" ? "" : `${shown} of ${rows.length} here. Press Enter to search the whole directory.`);
}

/* ---- versions ---- */

function open_versions() {
    const name = prompt("Name of the file, which may have been deleted:", element("filter").value);
    if (name)
        location.assign(url_of(name) + "?versions");
}

/* ---- uploads ---- */

async function put(file, over) {
    const headers = over ? {} : {"If-None-Match": "*"};
    const answer = await fetch(url_of(file.name), {method: "PUT", body: file, headers});
    if (answer.status === 412 && !over)
        return confirm(`${file.name} already exists. Replace it?`) ? put(file, true) : null;
    if (!answer.ok)
        throw new Error(`${file.name}: ${(await answer.text()).trim() || answer.statusText}`);
    return file.name;
}

async function upload(files) {
    try {
        for (const [index, file] of Array.from(files).entries()) {
            say(`Uploading ${file.name} (${index + 1} of ${files.length})`);
            await put(file, false);
        }
        location.reload();
    } catch (error) {
        say(error.message, true);
    }
}

element("upload-label").hidden = element("deleted").hidden = false;
element("deleted").addEventListener("click", open_versions);
element("filter").addEventListener("input", filter);
element("upload").addEventListener("change", (event) => upload(event.target.files));
for (const type of ["dragover", "dragleave", "drop"])
    element("main").addEventListener(type, (event) => {
        event.preventDefault();
        element("main").classList.toggle("over", type === "dragover");
        if (type === "drop" && event.dataTransfer.files.length > 0)
            upload(event.dataTransfer.files);
    });
