/* The mount table: the search ends in any table, even one with cycles, at a mount above the path.
 */
#include "fuzz.h"

#include "base/mountinfo.h"

#include <stdio.h>

void fuzz_one(struct slice bytes)
{
    struct mount_table table;
    if (!mount_table_parse(bytes, &table))
        return;
    for (size_t i = 0; i < min_size(table.count, 8); i++) {
        const char *path = table.entries[i].point;
        const struct mount_entry *mount = mount_table_find(&table, path);
        const char *rest = mount ? mount_entry_rest(mount, path) : "";
        assert(rest[0] == '\0' || rest[0] == '/');
    }
    mount_table_free(&table);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const points[] = {"/", "/mnt", "/mnt/toy", "/mnt/a\\040b"};
    for (unsigned id = (unsigned)prng_below(prng, 6); id > 0; id--) {
        char line[100];
        int size =
            snprintf(line, sizeof line, "%u %u 0:5 / %s rw shared:1 - fuse.toystore h rw\n", id,
                     (unsigned)prng_below(prng, 6), points[prng_below(prng, ARRAY_COUNT(points))]);
        buf_append(out, line, (size_t)size);
    }
}
