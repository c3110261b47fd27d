"""many_links.py DIRECTORY COUNT: what link, stat and unlink take where a file has 1, 1,000 ... COUNT names,
and in the same moments where it has one."""
import os
import sys
import time

directory, most = sys.argv[1], int(sys.argv[2])
many, one = directory + "/many", directory + "/one"
os.makedirs(directory)
for file in many, one:
    with open(file, "wb") as out:
        out.write(b"x" * 40000)


def name(file, i):
    return "%s-and-its-name-%06d" % (file, i)


def medians_ms(call, numbers):
    took = {many: [], one: []}
    for i in numbers:
        for file in took:
            begun = time.perf_counter()
            call(file, i)
            took[file].append(1000 * (time.perf_counter() - begun))
    return "%.1f ms (%.1f)" % tuple(sorted(took[file])[len(numbers) // 2] for file in (many, one))


made = 0
for count in [n for n in (1, 1000, 10000, 60000) if n < most] + [most]:
    for i in range(made, count):
        os.link(many, name(many, i))
    made = count
    more = range(made, made + 40)
    link = medians_ms(lambda file, i: os.link(file, name(file, i)), more)
    stat = medians_ms(lambda file, i: os.stat(name(file, i)), more)
    unlink = medians_ms(lambda file, i: os.unlink(name(file, i)), more)
    print("%d names: link %s, stat %s, unlink %s" % (count, link, stat, unlink), flush=True)
    assert os.stat(many).st_nlink == count + 1, os.stat(many).st_nlink
