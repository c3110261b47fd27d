"""Draws the plan of a seed: lines of text, each of which is a step of steps.py.

A plan creates a cluster, and tells two stories. A story is a sequence of accidents with random details, after which the
administrator repairs the cluster. Most stories aim at a situation that independent accidents would rarely reach."""
import random
from collections.abc import Callable

Plan = list[str]
SHAPES = ("one", "three", "witness")
STORIES_PER_PLAN = 2


class Author:
    def __init__(self, chance: random.Random, shape: str) -> None:
        self.chance = chance
        self.lines: Plan = []
        self.places = ["a"] if shape == "one" else ["a", "b", "c"]
        self.witness = "c" if shape == "witness" else None
        self.image_count = 0
        self.old_images: dict[str, str] = {}  # the label of an earlier image of the machine in each place

    @property
    def data_places(self) -> list[str]:
        return [place for place in self.places if place != self.witness]

    @property
    def shape(self) -> str:
        return {1: "one", 3: "witness" if self.witness else "three"}.get(len(self.places), "larger")

    def add(self, *words: object) -> None:
        self.lines.append(" ".join(map(str, words)))

    def maybe(self, probability: float = 0.5) -> bool:
        return self.chance.random() < probability

    def pick(self, *choices: str) -> str:
        return self.chance.choice(choices)

    def shuffled(self, places: list[str]) -> list[str]:
        return self.chance.sample(places, len(places))

    def write(self, verb: str = "write") -> None:
        self.add(verb, self.chance.randint(15, 40))

    def image(self, *places: str, stopped: bool = False) -> str:
        self.image_count += 1
        label = f"image{self.image_count}"
        if stopped:
            self.add("stop", *places)
        self.add("image", label, *places)
        if stopped:
            self.add("start", *places)
        for place in places:
            self.old_images.setdefault(place, label)
        return label

    def roll_back(self, label: str, part: str, *places: str) -> None:
        self.add("roll-back", label, part, self.pick("copy", "in-place"), *places)

    def lose(self, place: str) -> None:
        self.add("lose", place)
        self.old_images.pop(place, None)

    # ---- the stories ----

    def hidden_rollback(self) -> None:
        """A rolled-back node acknowledges writes while the only node that could reveal the rollback is down."""
        restored, knowing, ignorant = self.shuffled(self.places)
        self.add("stop", ignorant)
        label = self.image(restored, stopped=True)
        self.add("write", self.chance.randint(60, 120))
        self.add("unmount")
        self.add("stop", knowing, restored)
        self.roll_back(label, self.pick("machine", "machine", "data"), restored)
        self.add("start", restored, ignorant)
        self.add("try-write", self.chance.randint(20, 40), 30)
        if self.maybe():
            self.add("pause")
        if self.maybe(0.3):
            self.add(self.pick("stop", "kill", "cut-power"), restored)

    def old_index(self) -> None:
        """Data directories go back in time, while their chunk disks have the only copies of newer files."""
        restored = self.shuffled(self.data_places)
        away = [restored.pop()] if len(restored) > 1 and self.maybe(0.6) else []
        label = self.image(*restored, stopped=self.maybe(0.2))
        if away:
            self.add("pause")
            self.add("await-exit-status-0", restored[0])
            self.add("stop", *away)
        self.write()
        self.add(self.pick("unmount", "unmount", "pause"))
        self.add("stop", *restored)
        current = self.image(*restored) if self.shape != "witness" or self.maybe(0.3) else None
        self.roll_back(label, "data", *restored)
        self.add("start", *restored)
        self.add("await-answer", *restored)
        self.add("idle", 6)
        if current and self.maybe(0.7):
            self.add("stop", *restored)
            self.roll_back(current, "data", *restored)

    def trusted_status(self) -> None:
        """A data node has missed writes. Another one is lost as soon as `status` exits with 0."""
        behind, lost = self.shuffled(self.data_places)[:2]
        away, back = ("stall", "resume") if self.maybe(0.7) else (self.pick("stop", "kill"), "start")
        delay_ms = self.chance.randint(300, 1500)
        for _ in range(3):  # in about half of the rounds, the other work of a returning node outlasts its fetches
            self.add(away, behind)
            self.write()
            self.add("pause")
            self.add("slow-disk", behind, delay_ms)
            self.add(back, behind)
            self.add("await-exit-status-0", lost)
        if self.maybe(0.7):
            self.add("cut-power", *self.places)
        self.lose(lost)

    def replacement(self) -> None:
        """A machine is lost or loses its data directory. It may be installed again, or return after its replacement."""
        place = self.pick(*self.places)
        if self.maybe(0.25):
            self.add("fail", place, "data")
            self.old_images.pop(place, None)
            self.write()
            return
        self.lose(place)
        self.write()
        reused = [word for word in ("name", "address") if self.maybe()]
        if reused:
            self.add("reinstall", place, *reused)
        if "address" not in reused and self.maybe(0.7):
            self.add("repair")
            self.write()
            self.add("switch-on-forgotten", place)
            self.write()

    def only_copy_lost(self) -> None:
        """While one data node is down, another one loses the newest chunks."""
        away, struck = self.shuffled(self.data_places)[:2]
        label = self.image(struck)
        self.add(self.pick("stop", "kill"), away)
        self.write()
        match self.pick("lose", "fail", "disk", "machine"):
            case "lose":
                self.lose(struck)
            case "fail":
                self.add("fail", struck, "disk")
            case part:
                self.roll_back(label, part, struck)

    def restore_all(self) -> None:
        """All machines are restored, from images of one instant or of different ages."""
        labels = dict.fromkeys(self.places, self.image(*self.places, stopped=self.maybe()))
        for place in self.places:
            if self.maybe(0.3):
                self.write()
                labels[place] = self.image(place)
        self.write()
        self.add(self.pick("unmount", "unmount", "pause"))
        self.add("stop", *self.places)
        part = self.pick("machine", "machine", "data")
        for place, label in labels.items():
            self.roll_back(label, part, place)
        self.add("start", *self.places)

    def abandoned_history(self) -> None:
        """All machines are restored from before a replacement. Later the replacement is switched on again."""
        replaced, away = self.shuffled(self.places)[:2]
        self.add("unmount")
        label = self.image(*self.places, stopped=True)
        self.write()
        self.add("lose", replaced)
        self.add("repair")
        self.add("unmount")
        self.add("stop", *self.places)
        self.roll_back(label, "machine", *self.places)
        self.add("start", *self.places)
        self.add("repair")
        if self.maybe():
            self.add("stop", away)
        self.write()
        self.add("switch-on-forgotten", replaced)
        self.write("try-write")

    def outage(self) -> None:
        """One machine has no UPS. The others shut down later, and one of them does not boot at first."""
        unprotected, protected, late = self.shuffled(self.places)
        self.add("cut-power", unprotected)
        self.write()
        self.add(self.pick("unmount", "pause"))
        self.add("stop", late, protected)
        self.add("start", protected, unprotected)
        self.add("serve-without", late)

    def growth(self) -> None:
        """Machines join. An old one may then go back to an image, and to a configuration, from before that."""
        old = self.pick(*self.places)
        label = self.image(old, stopped=self.maybe())
        self.write()
        for place in ("b", "c") if self.shape == "one" else ("d",):
            self.witness = place if place == "c" and self.maybe() else self.witness
            self.places.append(place)
            self.add("join", place, "witness" if place == self.witness else "data")
        self.write()
        if self.maybe(0.3):
            self.add("cut-power", *self.shuffled(self.places)[:self.chance.randint(1, len(self.places))])
        if self.maybe(0.7):
            self.add("repair")
            self.write()
            self.roll_back(label, self.pick("machine", "machine", "data"), old)
            self.add("start", old)
            self.write("try-write")

    def mishaps(self) -> None:
        """Independent accidents follow each other, at most one of which destroys a machine or a drive."""
        off: set[str] = set()
        destroyed = None
        if not self.old_images or self.maybe():
            self.image(*self.shuffled(self.places)[:2])
            self.write()
        for _ in range(self.chance.randint(3, 6)):
            usable = [place for place in self.places if place != destroyed]
            place = self.pick(*usable)
            accident = self.pick("stop", "kill", "cut-power", "blackout", "roll-back", "roll-back", "destroy")
            if accident == "blackout":
                self.add("cut-power", *usable)
                off.update(usable)
            elif accident == "roll-back" and place in self.old_images:
                parts = ("data", "machine") if place == self.witness else ("data", "machine", "disk")
                self.roll_back(self.old_images[place], self.pick(*parts), place)
                off.add(place)
            elif accident == "destroy" and destroyed is None and self.shape != "one":
                destroyed = place
                if place == self.witness or place in off or self.maybe():
                    self.lose(place)
                    off.add(place)
                else:
                    self.add("fail", place, "disk")
            elif accident in ("stop", "kill", "cut-power"):
                self.add(accident, place)
                off.add(place)
            if started := [place for place in usable if place in off and place != destroyed and self.maybe(0.7)]:
                self.add("start", *started)
                off.difference_update(started)
            if 2 * len(off) < len(self.places):
                self.add("try-write", self.chance.randint(5, 20), 6)


# Each story with the shapes of cluster that it needs. A repeated shape is drawn more often.
STORIES: dict[str, tuple[Callable[[Author], None], str]] = {story.__name__: (story, shapes) for story, shapes in (
    (Author.hidden_rollback, "three three witness witness"),
    (Author.old_index, "one three witness witness"),
    (Author.trusted_status, "three witness witness witness larger"),
    (Author.replacement, "three witness larger"),
    (Author.only_copy_lost, "three witness"),
    (Author.restore_all, "one three witness larger"),
    (Author.abandoned_history, "three witness"),
    (Author.outage, "three witness"),
    (Author.growth, "one one three witness"),
    (Author.mishaps, "one three three witness witness larger"),
)}


def draw_plan(seed: int, only_story: str | None = None) -> Plan:
    chance = random.Random(f"{only_story} {seed}" if only_story else seed)
    if only_story:
        shape = chance.choice([shape for shape in STORIES[only_story][1].split() if shape in SHAPES])
    else:
        shape = chance.choices(SHAPES, weights=(1, 2, 3))[0]
    author = Author(chance, shape)
    author.add("create", shape)
    for _ in range(1 if only_story else STORIES_PER_PLAN):
        weights = [shapes.split().count(author.shape) for _, shapes in STORIES.values()]
        name = only_story or chance.choices(list(STORIES), weights)[0]
        author.add("#", name)
        author.write()
        STORIES[name][0](author)
        author.add("repair")
    return author.lines
