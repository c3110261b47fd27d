/* unpublished_new_files: the files that this mount has created in a directory, and that a timer
 * will publish. Other mounts cannot see their names yet. A held content is left to its owner. */
#include "fs/core/content/open_file_content.h"

#include <stdlib.h>

struct new_files_wait {
    size_t pending;
    waitq_fn *done;
    void *arg;
};

static bool is_new_in(const struct content *content, struct slice prefix)
{
    return !content->base.born && !content->held && content_dirty(content) &&
           slice_equal(key_parent_of(content->key), prefix);
}

int64_t new_files_oldest_ns(const struct fs *fs, struct slice prefix)
{
    int64_t oldest_ns = INT64_MAX;
    LIST_ITEMS (const struct content, content, &fs->contents->all, link)
        if (is_new_in(content, prefix) && content->made_ns < oldest_ns)
            oldest_ns = content->made_ns;
    return oldest_ns;
}

static void wait_on_published(void *arg, int error)
{
    struct new_files_wait *wait = arg;
    (void)error; /* reported to the file's writers */
    if (--wait->pending > 0)
        return;
    struct new_files_wait ended = *wait;
    free(wait);
    ended.done(ended.arg, 0);
}

void new_files_publish(struct fs *fs, struct slice prefix, waitq_fn *done, void *arg)
{
    struct new_files_wait *wait = base_alloc(sizeof *wait);
    *wait = (struct new_files_wait){.pending = 1, .done = done, .arg = arg};
    struct list *link = fs->contents->all.next;
    while (link != &fs->contents->all) {
        struct content *content = content_ref(container_of(link, struct content, link));
        if (is_new_in(content, prefix)) {
            wait->pending++;
            content_publish(content, wait_on_published, wait);
        }
        link = content->link.next;
        content_unref(content);
    }
    wait_on_published(wait, 0);
}
