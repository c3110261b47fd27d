/* statfs: reports the cluster's capacity and free space, limited by the quotas of a directory. */
#include "fs/core/inodes/inode.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/fs.h"

#include <stdlib.h>

struct asking {
    fs_done_fn *done;
    void *arg;
};

static void statfs_told(void *arg, const struct toystore_result *result)
{
    struct asking asking = *(struct asking *)arg;
    struct fs_answer answer = {
        .error = error_of(result), .room_size = result->room_size, .room_free = result->room_free};
    free(arg);
    asking.done(asking.arg, &answer);
}

void fs_statfs(struct fs *fs, fs_done_fn *done, void *arg)
{
    struct toystore_request request = {.type = TOYSTORE_ROOM};
    struct asking *asking = base_alloc(sizeof *asking);
    *asking = (struct asking){.done = done, .arg = arg};
    fs_submit(fs, &request, statfs_told, asking);
}

/* ---- below a quota ---- */

struct asking_at {
    struct fs *fs;
    struct inode *inode; /* reference to the inode whose quotas apply */
    /* number of waits so far: first for the list of quotas, then for their usage */
    unsigned waited;
    struct fs_answer answer;
    fs_done_fn *done;
    void *arg;
};

/* Returns the key prefix of the directory whose quotas apply: the inode itself, or a file's
 * parent. */
static struct slice directory_of(const struct inode *inode)
{
    return S_ISDIR(inode->seen.attributes.mode) || inode == inode->fs->root
               ? inode_prefix(inode)
               : key_parent_of(inode_key(inode));
}

static void statfs_quotas_known(void *arg, int error)
{
    struct asking_at *asking = arg;
    (void)error;
    struct fs_answer *answer = &asking->answer;
    struct slice directory = directory_of(asking->inode);
    uint64_t size, left;
    if (asking->waited++ < 2 && quotas_wait(asking->fs, directory, statfs_quotas_known, asking))
        return;
    quotas_space(asking->fs, directory, QUOTA_FILES, &answer->files, &answer->files_free);
    if (quotas_space(asking->fs, directory, QUOTA_BYTES, &size, &left)) {
        answer->room_size = min_u64(answer->room_size, size);
        answer->room_free = min_u64(answer->room_free, left);
    }
    asking->done(asking->arg, answer);
    inode_release(asking->inode);
    free(asking);
}

static void statfs_answered(void *arg, const struct fs_answer *answer)
{
    struct asking_at *asking = arg;
    asking->answer = *answer;
    if (answer->error < 0 || !quotas_wait_for_list(asking->fs, statfs_quotas_known, asking))
        statfs_quotas_known(asking, 0);
}

void fs_statfs_at(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, node);
    if (inode == NULL || inode->control) {
        fs_statfs(fs, done, arg);
        return;
    }
    struct asking_at *asking = base_alloc(sizeof *asking);
    *asking = (struct asking_at){.fs = fs, .inode = inode, .done = done, .arg = arg};
    inode_hold(inode);
    fs_statfs(fs, statfs_answered, asking);
}
