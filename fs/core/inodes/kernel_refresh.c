/* kernel_refresh: makes the kernel's pages and size agree with a file whose view has changed
 * without a request from this kernel, as when another mount's version was loaded.
 *
 * The reply to OPEN has no size, and sendfile, copy_file_range and page faults use the kernel's
 * size without asking. The reply to a GETATTR has one, but the kernel discards it if a notification
 * has come since the request. So a round first drops the pages, and then stores the file's last
 * byte in the page cache, which raises the kernel's size unconditionally. In this order, a dirty
 * page is written back only up to the old size.
 *
 * Only a reply can lower that size or change the permissions. The round is therefore deferred until
 * such a reply has had time to arrive. The kernel drops the pages itself if the reply changes the
 * size; for the other case, see inode_switch_version(). */
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

enum { DEFERRAL_MS = 20 };

struct kernel_refresh {
    struct content *content; /* reference to the open file */
    /* numbers of the last refresh round requested and begun; `begun` is 0 while the first is
     * deferred */
    uint64_t wanted, begun;
    uint64_t stored_size; /* the file size that this round gives to the kernel */
    uint64_t logged;      /* content->logged when the file's last byte was read */
    struct waitq waiters; /* waiting callers, by the number of the round that they need */
};

static void round_begin(struct kernel_refresh *refresh);

static void round_end(struct kernel_refresh *refresh)
{
    struct content *content = refresh->content;
    struct waitq served = {0};
    waitq_move_upto(&served, &refresh->waiters, refresh->begun);
    content_ref(content);
    if (refresh->wanted > refresh->begun) {
        round_begin(refresh);
    } else {
        content->inode->kernel.refresh = NULL;
        content_unref(content);
        free(refresh);
    }
    waitq_wake(&served, 0);
    content_unref(content);
}

static void round_on_stored(void *arg)
{
    struct kernel_refresh *refresh = arg;
    struct inode *inode = refresh->content->inode;
    inode->kernel.notified_ns = fs_now_ns(inode->fs);
    inode_note_extended(inode, refresh->stored_size);
    if (refresh->logged != refresh->content->logged) /* the stored byte may be outdated */
        refresh->wanted = refresh->begun + 1;
    round_end(refresh);
}

/* After an error the kernel keeps its size. A read of that byte would fail too. */
static void round_on_read(void *arg, const struct fs_answer *answer)
{
    struct kernel_refresh *refresh = arg;
    const struct inode *inode = refresh->content->inode;
    const struct fs_config *config = &inode->fs->config;
    if (answer->error < 0 || answer->size == 0) {
        round_end(refresh);
        return;
    }
    refresh->logged = refresh->content->logged;
    config->store_byte(config->arg, inode->id, refresh->stored_size - 1,
                       *(const uint8_t *)answer->iov[0].iov_base, round_on_stored, refresh);
}

static bool may_be_cut_short(const struct inode *inode, uint64_t size)
{
    return inode->fs->config.store_byte != NULL && inode->kernel.size_min < size;
}

static void round_on_appends_published(void *arg, int error)
{
    struct kernel_refresh *refresh = arg;
    struct content *content = refresh->content;
    (void)error;
    content->fs->read(content, refresh->stored_size - 1, 1, round_on_read, refresh);
}

static void round_on_dropped(void *arg)
{
    struct kernel_refresh *refresh = arg;
    struct content *content = refresh->content;
    if (may_be_cut_short(content->inode, refresh->stored_size))
        content_publish_appends(content, refresh->stored_size, round_on_appends_published, refresh);
    else
        round_end(refresh);
}

static void round_begin(struct kernel_refresh *refresh)
{
    refresh->begun = refresh->wanted;
    /* A page that is read during the round ends with zeros where the file grows afterwards. */
    refresh->stored_size = refresh->content->view.attributes.size;
    inode_drop_pages(refresh->content->inode, 0, 0, round_on_dropped, refresh);
}

static void end_deferral(struct inode *inode)
{
    if (inode->kernel.refresh != NULL && inode->kernel.refresh->begun == 0)
        round_begin(inode->kernel.refresh);
}

static void deferral_on_timer(void *arg)
{
    end_deferral(arg);
    inode_release(arg);
}

static void want_round(struct inode *inode)
{
    if (inode->kernel.refresh == NULL) {
        inode->kernel.refresh = base_alloc(sizeof *inode->kernel.refresh);
        inode->kernel.refresh->content = content_ref(inode->content);
    }
    inode->kernel.refresh->wanted = inode->kernel.refresh->begun + 1;
}

void inode_refresh_kernel(struct inode *inode, enum refresh_cause cause)
{
    uint64_t size = inode->content->view.attributes.size;
    inode->pages = 0;
    inode->kernel.size_min = min_u64(inode->kernel.size_min, size); /* a short read lowers it */
    if (inode->fs->config.drop_pages == NULL || inode->paged_opens == 0)
        return;
    want_round(inode);
    if (cause == REFRESH_BEFORE_REPLY && inode_needs_reply(inode, true)) {
        inode_hold(inode);
        fs_pause(inode->fs, DEFERRAL_MS, deferral_on_timer, inode);
    } else {
        end_deferral(inode);
    }
}

void inode_wait_refreshed(struct inode *inode, waitq_fn *done, void *arg)
{
    struct kernel_refresh *refresh = inode->kernel.refresh;
    if (refresh == NULL) {
        done(arg, 0);
        return;
    }
    waitq_add_upto(&refresh->waiters, refresh->wanted, done, arg);
    end_deferral(inode);
}

void inode_refresh_for_attr(struct inode *inode, waitq_fn *done, void *arg)
{
    if (inode->kernel.refresh != NULL && inode->kernel.refresh->begun == 0)
        done(arg, 0);
    else
        inode_wait_refreshed(inode, done, arg);
}

void inode_refresh_for_open(struct inode *inode, waitq_fn *done, void *arg)
{
    if (inode->kernel.refresh == NULL &&
        may_be_cut_short(inode, inode->content->view.attributes.size))
        want_round(inode);
    inode_wait_refreshed(inode, done, arg);
}
