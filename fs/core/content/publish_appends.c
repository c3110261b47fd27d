/* publish_appends: publishes appends before they are read.
 *
 * An append has no final offset until it is published: if another mount appends first, it moves. A
 * program that follows the file would then read it twice, and miss the other mount's data. */
#include "fs/core/content/open_file_content.h"

#include <stdlib.h>

/* Without a quorum, the reader gets the appends where they are. */
enum { PATIENCE_MS = 1000 };

struct append_wait {
    struct fs *fs;
    uint64_t timer; /* timer that limits the wait; 0: it has fired, and `done` has been called */
    waitq_fn *done;
    void *arg;
};

static void wait_on_timer(void *arg)
{
    struct append_wait *wait = arg;
    wait->timer = 0;
    wait->done(wait->arg, 0);
}

static void wait_on_published(void *arg, int error)
{
    struct append_wait wait = *(struct append_wait *)arg;
    (void)error; /* reported to the writers */
    free(arg);
    if (wait.timer == 0)
        return;
    fs_cancel_timer(wait.fs, &wait.timer);
    wait.done(wait.arg, 0);
}

static bool has_appends(const struct changes *log)
{
    for (size_t i = log->count; i-- > 0;)
        if (log->items[i].type == CHANGE_APPEND)
            return true;
    return false;
}

void content_publish_appends(struct content *content, uint64_t end, waitq_fn *done, void *arg)
{
    struct fs *fs = content->fs;
    if (end <= content->base.image.attributes.size || content->replacing || content->held ||
        content_nameless(content) || content->outbox->failed || store_is_silent(fs) ||
        !has_appends(&content->log)) {
        done(arg, 0);
        return;
    }
    struct append_wait *wait = base_alloc(sizeof *wait);
    *wait = (struct append_wait){.fs = fs, .done = done, .arg = arg};
    wait->timer = fs->face.after(fs->face.arg, PATIENCE_MS, wait_on_timer, wait);
    content_publish(content, wait_on_published, wait);
}
