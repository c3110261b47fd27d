/* sums: see sums.h. The kernel asks for the size of an attribute first, and then for the attribute:
 * for both, and for the other one of the two, it is counted once.
 *
 * Enters from requests/xattr.c; leaves to the store. */
#include "requests/sums.h"
#include "inodes/inode.h"

#include <stdio.h>
#include <stdlib.h>

#define SUMS_HOLD_NS (2 * 1000000000ull)
enum { SUMS_DEADLINE_MS = 10 * 60 * 1000 };

static const char bytes_name[] = "toystore.bytes", files_name[] = "toystore.files";

struct summing {
    struct inode *inode; /* held */
    bool files;
    fs_done_fn *done;
    void *arg;
};

bool sums_name(const char *name)
{
    return strcmp(name, bytes_name) == 0 || strcmp(name, files_name) == 0;
}

static void sums_end(struct summing *summing, int error)
{
    const struct counted *counted = &summing->inode->fs->counted;
    char text[24];
    snprintf(text, sizeof text, "%llu",
             (unsigned long long)(summing->files ? counted->files : counted->bytes));
    struct fs_answer answer = {.error = error, .bytes = slice_str(text)};
    summing->done(summing->arg, &answer);
    inode_release(summing->inode);
    free(summing);
}

static void sums_counted(void *arg, const struct toystore_result *result)
{
    struct summing *summing = arg;
    struct fs *fs = summing->inode->fs;
    struct sums sums;
    int error = error_of(result);
    if (result->status == TOYSTORE_NO_METHOD || result->status == TOYSTORE_INVALID)
        error = -EOPNOTSUPP; /* an older member */
    if (error == 0 && !sums_decode(slice_from(result->versions[0].value), &sums))
        error = -EIO;
    if (error == 0)
        fs->counted = (struct counted){summing->inode->id, fs_now_ns(fs), sums.bytes, sums.files};
    sums_end(summing, error);
}

void sums_get(struct fs *fs, uint64_t id, const char *name, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    bool counts = inode != NULL && inode->control == CONTROL_NONE && !fs->config.past &&
                  (inode == fs->root || inode->seen.kind == TOYSTORE_DIRECTORY);
    if (!counts) {
        answer_error(inode == NULL ? -ESTALE : -ENODATA, done, arg);
        return;
    }
    struct summing *summing = base_alloc(sizeof *summing);
    *summing = (struct summing){inode, strcmp(name, files_name) == 0, done, arg};
    inode_hold(inode);
    if (fs->counted.node == id && fs_now_ns(fs) - fs->counted.at_ns < SUMS_HOLD_NS) {
        sums_end(summing, 0);
        return;
    }
    struct toystore_request request = {.type = TOYSTORE_SUM,
                                       .key = bytes_of(inode_prefix(inode)),
                                       .deadline_ms = SUMS_DEADLINE_MS};
    fs_submit(fs, &request, sums_counted, summing);
}
