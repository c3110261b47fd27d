/* blocking: see blocking.h. */
#include "sim/blocking.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

enum { READ_MAX = 1 << 20, PATH_SIZE = 400 };
#define PATIENCE_US (120 * SECOND)

static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 5};

void *blocking_begin(struct sim *sim)
{
    struct blocking_call *call = &sim->movers->blocking;
    assert(sim->current == NULL);
    call->is_answered = false;
    return call;
}

void blocking_done(void *arg, const struct fs_answer *answer)
{
    struct blocking_call *call = arg;
    assert(!call->is_answered);
    buf_free(&call->data);
    for (size_t i = 0; answer->error == 0 && i < answer->iov_count; i++)
        buf_append(&call->data, answer->iov[i].iov_base, answer->iov[i].iov_len);
    call->answer = *answer;
    call->answer.bytes = buf_slice(&call->data);
    call->is_answered = true;
}

const struct fs_answer *blocking_wait(struct sim *sim)
{
    const struct blocking_call *call = &sim->movers->blocking;
    uint64_t end_us = sim->now_us + PATIENCE_US;
    while (!call->is_answered) {
        if (sim->now_us >= end_us)
            sim_fail(sim, "a call of the file layer is not answered");
        sim_loop_until(sim, sim->now_us + MS);
    }
    return &call->answer;
}

const struct fs_answer *blocking_lookup_in(struct mover_mount *mount, uint64_t directory,
                                           const char *name, struct fs_caller caller)
{
    fs_lookup(mount->fs, directory, name, caller, blocking_done, blocking_begin(mount->sim));
    const struct fs_answer *answer = blocking_wait(mount->sim);
    if (answer->error != -ESTALE)
        return answer;
    fs_lookup(mount->fs, directory, name, caller, blocking_done, blocking_begin(mount->sim));
    return blocking_wait(mount->sim);
}

const struct fs_answer *blocking_lookup(struct mover_mount *mount, const char *path)
{
    static const struct fs_answer root = {.node = FS_ROOT, .attr.st_mode = S_IFDIR};
    const struct fs_answer *answer = &root;
    char copy[PATH_SIZE], *rest = copy;
    snprintf(copy, sizeof copy, "%s", path);
    while (answer->error == 0 && rest != NULL && *rest != '\0') {
        static const struct fs_answer no_directory = {.error = -ENOTDIR};
        if (!S_ISDIR(answer->attr.st_mode))
            return &no_directory;
        answer = blocking_lookup_in(mount, answer->node, strsep(&rest, "/"), user);
    }
    return answer;
}

int blocking_read(struct mover_mount *mount, const char *path, struct buf *out)
{
    struct sim *sim = mount->sim;
    const struct fs_answer *answer = blocking_lookup(mount, path);
    if (answer->error < 0 || S_ISDIR(answer->attr.st_mode))
        return answer->error < 0 ? answer->error : -EISDIR;
    fs_open(mount->fs, answer->node, O_RDONLY, user, blocking_done, blocking_begin(sim));
    answer = blocking_wait(sim);
    if (answer->error < 0)
        return answer->error;
    uint64_t handle = answer->handle;
    fs_read(mount->fs, handle, 0, READ_MAX, blocking_done, blocking_begin(sim));
    answer = blocking_wait(sim);
    int error = answer->error;
    buf_append(out, answer->bytes.data, answer->bytes.size);
    fs_release(mount->fs, handle, blocking_done, blocking_begin(sim));
    blocking_wait(sim);
    return error;
}
