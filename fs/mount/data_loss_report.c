/* Logs, spools and delivers a mount's reports of lost data; see data_loss_report.h. */
#include "mount/data_loss_report.h"

#include "mount/fuse/session.h"

#include "core/delegate/directory_delegation.h"
#include "core/losses/losses.h"
#include "core/state/state.h"
#include "embed/data_loss_spool.h"
#include "embed/node_thread.h"
#include "system/trusted_path.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { DELIVERY_WAIT_MS = 3000, DELIVERY_POLL_MS = 20 };

struct mount_losses {
    struct toystore *node;
    struct session *session; /* the FUSE session; set by mount_losses_end() */
    struct spool spool;
    struct buf spooled; /* the content of `spool` */
    int spool_error;    /* error of the last write of `spool`, kept to log each error once */
    struct loss_list adopted;
    bool has_inherited; /* true if an earlier process of this mount has lost data */

    /* Copied from the node by copy_state(). */
    char cluster[2 * CLUSTER_ID_SIZE + 1];
    struct buf pending; /* the undelivered losses, encoded; empty if there are none */
    uint64_t lost;
    bool has_quorum;
};

static struct core *core_of(const struct mount_losses *losses)
{
    return driver_core(losses->node->driver);
}

__attribute__((format(printf, 2, 3))) static void log_error(struct mount_losses *losses,
                                                            const char *format, ...)
{
    char line[TOYSTORE_KEY_SIZE_MAX + 2 * LOSS_REASON_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    node_log(losses->node, LOG_ERROR, line);
}

struct mount_losses *mount_losses_new(struct toystore *node)
{
    struct mount_losses *losses = base_alloc(sizeof *losses);
    losses->node = node;
    return losses;
}

void mount_losses_free(struct mount_losses *losses)
{
    if (losses == NULL)
        return;
    spool_release(&losses->spool);
    loss_list_clear(&losses->adopted);
    buf_free(&losses->spooled);
    buf_free(&losses->pending);
    free(losses);
}

/* ---- on the node's thread ---- */

void mount_losses_add(struct mount_losses *losses, enum loss_cause cause, struct slice path,
                      const char *reason)
{
    log_error(losses, LOSS_LOG_FORMAT, (int)path.size, path.size > 0 ? (const char *)path.data : "",
              path.size > 0 ? ": " : "", reason);
    losses_keep(core_of(losses), cause, path, reason);
}

static void copy_state(void *arg)
{
    struct mount_losses *losses = arg;
    const struct core *core = core_of(losses);
    for (size_t i = 0; i < CLUSTER_ID_SIZE; i++)
        snprintf(losses->cluster + 2 * i, 3, "%02x", core->self.cluster[i]);
    buf_free(&losses->pending);
    if (losses_pending(core)->count > 0)
        loss_list_encode(losses_pending(core), &losses->pending);
    losses->lost = losses_of_mount(core) + losses->has_inherited;
    losses->has_quorum = !core->stopped && losses_have_quorum(core);
}

static void adopt(void *arg)
{
    struct mount_losses *losses = arg;
    losses_adopt(core_of(losses), &losses->adopted);
}

static void add_from_backlog(void *arg, struct slice path, const char *reason)
{
    mount_losses_add(arg, LOSS_BACKLOG, path, reason);
}

static void add_unpublished(void *arg)
{
    struct mount_losses *losses = arg;
    session_report_unpublished(losses->session);
    delegate_each_unpublished(core_of(losses), add_from_backlog, losses);
}

/* ---- on the main thread ---- */

/* Makes the spool equal to the node's pending losses. Returns false if it cannot be written. */
static bool save_pending(struct mount_losses *losses)
{
    node_call_on_thread(losses->node, copy_state, losses);
    struct slice pending = buf_slice(&losses->pending);
    if (slice_equal(pending, buf_slice(&losses->spooled)))
        return true;
    int error = loss_spool_write(&losses->spool, losses->cluster, pending);
    if (error < 0 && error != losses->spool_error)
        log_error(losses, "cannot keep the list of lost files on this machine: %s",
                  trusted_strerror(error));
    losses->spool_error = error;
    if (error < 0)
        return false;
    buf_free(&losses->spooled);
    buf_append(&losses->spooled, pending.data, pending.size);
    return true;
}

static bool take_over(void *arg, struct slice bytes)
{
    struct mount_losses *losses = arg;
    loss_list_decode(bytes, &losses->adopted);
    node_call_on_thread(losses->node, adopt, losses);
    return save_pending(losses);
}

void mount_losses_update(struct mount_losses *losses)
{
    if (save_pending(losses))
        loss_spool_take_all(losses->cluster, take_over, losses);
}

bool mount_losses_save(struct mount_losses *losses, bool *ret_has_lost)
{
    bool is_saved = save_pending(losses);
    *ret_has_lost = losses->lost > 0;
    return is_saved;
}

void mount_losses_inherit(struct mount_losses *losses)
{
    losses->has_inherited = true;
}

bool mount_losses_end(struct mount_losses *losses, struct session *session)
{
    const struct timespec pause = {.tv_nsec = DELIVERY_POLL_MS * 1000000L};
    losses->session = session;
    node_call_on_thread(losses->node, add_unpublished, losses);
    bool is_saved = save_pending(losses);
    for (unsigned ms = 0; ms < DELIVERY_WAIT_MS && losses->pending.size > 0 && losses->has_quorum;
         ms += DELIVERY_POLL_MS) {
        nanosleep(&pause, NULL);
        is_saved = save_pending(losses);
    }
    if (losses->pending.size > 0 && is_saved)
        log_error(losses,
                  "the cluster has not recorded the loss, which is kept in %s; the next mount, "
                  "toystore status or toystore losses on this machine delivers it",
                  losses->spool.path);
    else if (losses->pending.size > 0)
        log_error(losses, "the cluster has not recorded the loss; only this log names the files");
    if (losses->lost > 0)
        log_error(losses, "this mount has lost data that it had acknowledged; see toystore losses");
    return losses->lost > 0;
}
