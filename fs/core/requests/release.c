/* release: ends a file handle. */
#include "fs/core/chunks/reclaim.h"
#include "fs/core/requests/requests.h"

#include <stdlib.h>

struct releasing {
    struct fs *fs;
    struct content *content;
    fs_done_fn *done;
    void *arg;
};

static void released(void *arg, int error)
{
    struct releasing *releasing = arg;
    (void)error; /* close(2) has returned; see handle_leave_changes() */
    content_unref(releasing->content);
    reclaim_unnamed(releasing->fs);
    answer_ok(releasing->done, releasing->arg);
    free(releasing);
}

void handle_release(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg)
{
    struct handle *handle = handle_get(fs, id);
    if (handle == NULL) {
        answer_error(-EBADF, done, arg);
        return;
    }
    struct content *content = handle->content;
    if (content == NULL) {
        handle_free(fs, handle);
        answer_ok(done, arg);
        return;
    }
    bool closes = handle_close_publishes(handle), was_writer = handle_writable(handle);
    struct releasing *releasing = base_alloc(sizeof *releasing);
    *releasing = (struct releasing){fs, content_ref(content), done, arg};
    handle_leave_changes(handle);
    handle_free(fs, handle);
    content_lose_failed(content);
    if (closes || (was_writer && content->writers == 0)) /* the log must not end with the content */
        content_publish(content, released, releasing);
    else
        released(releasing, 0);
}
