/* dir_usage: see dir_usage.h. The kernel requests an attribute's size first and then its value. The
 * last result is cached for 2 s, so that one count serves both requests, and both attributes. */
#include "fs/core/requests/dir_usage.h"
#include "fs/core/inodes/inode.h"

#include <stdio.h>
#include <stdlib.h>

#define USAGE_CACHE_NS (2 * 1000000000ull)

static const char bytes_name[] = "toystore.bytes", files_name[] = "toystore.files";

struct usage_op {
    struct inode *inode; /* reference to the directory whose usage is counted */
    bool files;
    fs_done_fn *done;
    void *arg;
};

bool dir_usage_is_xattr(const char *name)
{
    return strcmp(name, bytes_name) == 0 || strcmp(name, files_name) == 0;
}

static void usage_end(struct usage_op *op, int error)
{
    const struct counted *counted = &op->inode->fs->counted;
    char text[24];
    snprintf(text, sizeof text, "%llu",
             (unsigned long long)(op->files ? counted->files : counted->bytes));
    struct fs_answer answer = {.error = error, .bytes = slice_str(text)};
    op->done(op->arg, &answer);
    inode_release(op->inode);
    free(op);
}

static void usage_on_counted(void *arg, const struct toystore_result *result)
{
    struct usage_op *op = arg;
    struct fs *fs = op->inode->fs;
    struct sums sums;
    int error = error_of(result);
    if (result->status == TOYSTORE_NO_METHOD || result->status == TOYSTORE_INVALID)
        error = -EOPNOTSUPP; /* a member with an older version */
    if (error == 0 && !sums_decode(slice_from(result->versions[0].value), &sums))
        error = -EIO;
    if (error == 0)
        fs->counted = (struct counted){op->inode->id, fs_now_ns(fs), sums.bytes, sums.files};
    usage_end(op, error);
}

void dir_usage_getxattr(struct fs *fs, uint64_t id, const char *name, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    bool counts = inode != NULL && inode->control == CONTROL_NONE && !fs->config.is_snapshot &&
                  (inode == fs->root || inode->seen.kind == TOYSTORE_DIRECTORY);
    if (!counts) {
        answer_error(inode == NULL ? -ESTALE : -ENODATA, done, arg);
        return;
    }
    struct usage_op *op = base_alloc(sizeof *op);
    *op = (struct usage_op){inode, strcmp(name, files_name) == 0, done, arg};
    inode_hold(inode);
    if (fs->counted.node == id && fs_now_ns(fs) - fs->counted.at_ns < USAGE_CACHE_NS) {
        usage_end(op, 0);
        return;
    }
    struct toystore_request request = {.type = TOYSTORE_SUM, .key = bytes_of(inode_prefix(inode))};
    fs_submit(fs, &request, usage_on_counted, op);
}
