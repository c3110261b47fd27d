/* Shows each <time> of the page in the browser's time zone. */
for (const time of document.querySelectorAll("time")) {
    const at = new Date(time.dateTime), two = (number) => String(number).padStart(2, "0");
    const seconds = time.closest(".seconds") ? `:${two(at.getSeconds())}` : "";
    time.textContent = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ` +
                       `${two(at.getHours())}:${two(at.getMinutes())}${seconds}`;
}
