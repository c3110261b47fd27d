"""Drives one headless Chromium through its DevTools pipe, which needs no client library."""
import base64
import json
import os
import subprocess
import time

# Returns what is wrong with the page as it is displayed: overflow, and text with too little contrast.
LAYOUT_PROBLEMS = """(() => {
    const problems = [], width = document.documentElement.clientWidth;
    const canvas = new OffscreenCanvas(1, 1).getContext("2d", {willReadFrequently: true});
    const luminance = (colour) => {
        canvas.fillStyle = colour;
        canvas.fillRect(0, 0, 1, 1);
        const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data].map(
            (c) => c <= 10 ? c / 3294.6 : ((c / 255 + 0.055) / 1.055) ** 2.4);
        return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
    };
    const background = (element) => {
        const colour = getComputedStyle(element).backgroundColor;
        return colour === "rgba(0, 0, 0, 0)" ? background(element.parentElement) : colour;
    };
    if (document.documentElement.scrollWidth > width)
        problems.push(`the page is ${document.documentElement.scrollWidth} pixels wide`);
    for (const element of [...document.querySelectorAll("body *:not(svg *)")].slice(0, 600)) {
        const text = [...element.childNodes].filter((node) => node.data?.trim()).map((node) => node.data).join("");
        if (text === "" || !element.checkVisibility())
            continue;
        const box = element.closest("section, main, body").getBoundingClientRect();
        if (element.getBoundingClientRect().right > box.right)
            problems.push(`overflows: ${text}`);
        const ratio = luminance(getComputedStyle(element).color) / luminance(background(element));
        if (Math.max(ratio, 1 / ratio) < 4.5)
            problems.push(`low contrast: ${text}`);
        for (const node of element.childNodes)
            for (const size of node.data?.matchAll(/[\\d.]+\\s(%|[KMGT]iB|[kMGT]B|bytes)/g) ?? []) {
                const range = new Range();
                range.setStart(node, size.index);
                range.setEnd(node, size.index + size[0].length);
                if (range.getClientRects().length > 1 && element.closest(".disk, td, dd"))
                    problems.push(`wraps: ${size[0]}`);
            }
    }
    return problems;
})()"""


class Browser:
    def __init__(self, chromium, work):
        # Chromium reads commands from descriptor 3 and answers on 4. As root it needs --no-sandbox.
        self.process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "sh", chromium, "--headless", "--no-sandbox",
             "--disable-gpu", "--no-first-run", "--disable-sync", "--disable-background-networking",
             "--disable-component-update", "--hide-scrollbars", "--remote-debugging-pipe",
             f"--user-data-dir={work}/browser"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=open(f"{work}/browser.log", "w"))
        self.unread, self.calls, self.session = b"", 0, None
        self.requests = []  # the URL of everything that the pages have requested
        self.errors = []  # uncaught exceptions, violations of the security policy, and unexpected dialogs
        self.prompt_answer = None
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in "Page", "Runtime", "Network", "Log":
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)

    def close(self):
        self.session = None
        self.send("Browser.close")
        self.process.wait()

    def send(self, method, **params):
        self.calls += 1
        session = {"sessionId": self.session} if self.session else {}
        self.process.stdin.write(json.dumps({"id": self.calls, "method": method, "params": params, **session}).encode() + b"\0")
        self.process.stdin.flush()
        return self.calls

    def call(self, method, **params):
        wanted = self.send(method, **params)
        while True:
            while b"\0" not in self.unread:
                more = self.process.stdout.read1(1 << 20)
                assert more, "Chromium has ended"
                self.unread += more
            text, self.unread = self.unread.split(b"\0", 1)
            message = json.loads(text)
            if message.get("id") == wanted:
                if "error" in message:
                    raise RuntimeError(f"{method}: {message['error']}")
                return message["result"]
            self.note(message.get("method"), message.get("params"))

    def note(self, event, params):
        if event == "Network.requestWillBeSent":
            self.requests.append(params["request"]["url"])
        elif event == "Runtime.exceptionThrown" or (event == "Log.entryAdded" and params["entry"]["source"] == "security"):
            self.errors.append(params)
        elif event == "Page.javascriptDialogOpening":
            if params["type"] != "prompt":
                self.errors.append(params)
            self.send("Page.handleJavaScriptDialog", accept=True, promptText=self.prompt_answer or "")

    def evaluate(self, expression):
        result = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in result:
            raise RuntimeError(f"{expression}: {result['result'].get('description')}")
        return result["result"].get("value")

    def texts(self, selector):
        """Returns the text of each visible element that matches."""
        found = self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})]"
                              ".filter((one) => one.checkVisibility()).map((one) => one.innerText)")
        return [" ".join(text.split()) for text in found]

    def wait(self, what, condition, seconds=60):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            try:
                if condition():
                    return
            except RuntimeError:  # the page is being replaced
                pass
            time.sleep(0.1)
        raise AssertionError(f"never came true: {what}\n{self.texts('body')[0][:3000]}\n{self.errors}")

    def loads_page(self, action):
        self.evaluate("window.is_previous = true")
        action()
        self.wait("a new page", lambda: self.evaluate("!window.is_previous && document.readyState === 'complete'"))

    def open(self, url):
        self.loads_page(lambda: self.call("Page.navigate", url=url))

    def press(self, key):
        code, text = {"Tab": (9, ""), "Enter": (13, "\r")}[key]
        for kind in "keyDown", "keyUp":
            self.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=code, text=text)

    def tab_to(self, selector):
        for _ in range(60):
            self.press("Tab")
            if self.evaluate(f"document.activeElement.matches({json.dumps(selector)})"):
                assert self.evaluate("getComputedStyle(document.activeElement).outlineStyle") != "none"
                return
        raise AssertionError(f"the keyboard does not reach {selector}")

    def follow(self, selector):
        """Activates a link or button with the keyboard alone."""
        self.tab_to(selector)
        self.loads_page(lambda: self.press("Enter"))

    def check_layout(self, name):
        """Checks the page at two widths, in light and dark. SCREENSHOTS=DIR keeps the pictures."""
        for width in 1280, 390:
            self.call("Emulation.setDeviceMetricsOverride", width=width, height=800, deviceScaleFactor=1, mobile=False)
            for scheme in "dark", "light":
                self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
                if "SCREENSHOTS" in os.environ:
                    self.screenshot(f"{os.environ['SCREENSHOTS']}/{name}-{width}-{scheme}.png", width)
                problems = self.evaluate(LAYOUT_PROBLEMS)
                assert not problems, f"{name} at {width} pixels, {scheme}: {problems}"

    def screenshot(self, path, width):
        height = min(self.evaluate("Math.ceil(document.body.getBoundingClientRect().height)"), 4000)
        picture = self.call("Page.captureScreenshot", captureBeyondViewport=True,
                            clip={"x": 0, "y": 0, "width": width, "height": height, "scale": 1})
        with open(path, "wb") as file:
            file.write(base64.b64decode(picture["data"]))
