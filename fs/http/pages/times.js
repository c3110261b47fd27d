/* Formats times in the browser's time zone, and converts each <time> of the page. */
function local_time(at, with_seconds) {
    const two = (number) => String(number).padStart(2, "0");
    return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ` +
           `${two(at.getHours())}:${two(at.getMinutes())}${with_seconds ? `:${two(at.getSeconds())}` : ""}`;
}

for (const time of document.querySelectorAll("time"))
    time.textContent = local_time(new Date(time.dateTime), time.closest(".seconds") !== null);
