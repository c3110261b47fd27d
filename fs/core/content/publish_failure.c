/* publish_failure: decides whether the changes of a failed publication are kept for another attempt
 * or dropped, and reports the failure. */
#include "fs/core/content/file_id.h"
#include "fs/core/content/publish_file_changes.h"

#include <stdio.h>

#define LOSS_EVERY_NS (10 * 1000000000ull)

static const char *cause_of(int error)
{
    switch (error) {
    case -ENOSPC:
        return "a storage node's disk is full; see toystore status";
    case -ETIMEDOUT:
        return "the replicas did not answer within -o timeout; see toystore status";
    case -EIO:
        return "too few replicas answered, or a lock on the file was lost; see toystore status";
    default:
        return strerror(-error);
    }
}

static const char *loss_cause_text(int error)
{
    switch (error) {
    case -ENOSPC:
        return "a disk was full";
    case -ETIMEDOUT:
        return "the replicas did not answer in time";
    case -EIO:
        return "too few replicas answered, a lock was lost, or another mount removed the file";
    case -EEXIST:
    case -EISDIR:
    case -ESTALE:
        return "another mount has taken its name";
    default:
        return strerror(-error);
    }
}

void content_report_loss(struct content *content, int error)
{
    char reason[LOSS_REASON_SIZE];
    if (content_nameless(content))
        return;
    snprintf(reason, sizeof reason, "its last changes %s published: %s",
             error == -ETIMEDOUT ? "may not have been" : "were not", loss_cause_text(error));
    content->fs->lost(content->fs, LOSS_UNPUBLISHED, content->key, reason);
}

/* Logs a failed publication, at most once in 10 s, because a full disk fails thousands of files. */
static void log_loss(struct content *content, const char *why)
{
    struct fs *fs = content->fs;
    char more[80] = "";
    uint64_t now_ns = fs_now_ns(fs);
    if (fs->contents->loss_told_ns && now_ns - fs->contents->loss_told_ns < LOSS_EVERY_NS) {
        fs->contents->losses_untold++;
        return;
    }
    if (fs->contents->losses_untold)
        snprintf(more, sizeof more, " (and %zu more files since the last such message)",
                 fs->contents->losses_untold);
    fs_log(fs, 1,
           "%.*s could not be published, so other mounts do not see its latest changes: %s%s",
           (int)content->key.size, (const char *)content->key.data, why, more);
    fs->contents->loss_told_ns = now_ns;
    fs->contents->losses_untold = 0;
}

/* Keeps the log for a later publication after a transient error, such as a full disk or a lost
 * quorum. Only the changes whose callers get the error now are taken back. */
static void keep(struct content *content, int error)
{
    size_t bytes;
    bool taken = changes_take_back(&content->log, content->frozen, &bytes);
    content->frozen = 0;
    content->outbox->failed = error;
    if (taken && changes_only_empty(&content->log)) { /* the file that was to be replaced stays */
        content_drop_all(content);
    } else if (taken) {
        content_rebase(content);
        content_notify(content, CONTENT_LOST);
    }
    outbox_sent(content->fs, content->outbox, bytes);
}

/* Leaves the changes of attributes to the publication of the data, except those whose callers get
 * the error now. They can be applied twice. */
static void keep_attributes(struct content *content)
{
    size_t bytes;
    changes_take_back(&content->log, content->frozen, &bytes);
    content->frozen = 0;
    content_rebase(content);
}

/* Gives a new file another FILEID after a put with an unknown outcome. If that put was applied,
 * another mount may have renamed the file since, so later writes go to a separate file. */
static void is_another(struct content *content)
{
    content->file = file_id_successor(content->fs, &content->file);
    content->base.record_op = content->orphan = (struct toystore_op){0};
    content_notify(content, CONTENT_MOVED);
}

/* Drops the changes that could not be published, and records the error for their writers. */
static void give_up(struct publication *publication, int error)
{
    struct content *content = publication->content;
    content->failures++;
    content->failure = error;
    if (content->published < content->unwatched)
        content_report_loss(content, error);
    if (!content->base.born && content->log.count == content->frozen)
        content->origin = ORIGIN_ABANDONED; /* the writer gets an error, so it must not appear */
    content->lost_from = content->published;
    content->lost = publication->upto;
    content_drop_log(content, content->frozen);
    content->frozen = 0;
    content->outbox->failed = 0;
    content->lock_lost = content->as_record = false;
    if (!content->base.born && publication->last_try)
        is_another(content);
    content_rebase(content);
    content_notify(content, CONTENT_LOST);
}

static bool is_passing(int error)
{
    return error == -ENOSPC || error == -EIO || error == -ETIMEDOUT;
}

bool publish_fail(struct publication *publication, int error)
{
    struct content *content = publication->content;
    struct published *base = &content->base;
    if (base->name_pending) { /* the entry does not refer to the record */
        base->reference = base->name_pending = false;
        base->name_op = base->record_op = (struct toystore_op){0};
    }
    bool shared = publication->others_record; /* then another mount may put its name */
    if (!shared)
        content->orphan = publication->put_record;
    bool keeps = is_passing(error) && !publication->last_try && !shared && content_keeps(content);
    for (size_t i = 0; keeps && !op_none(&publication->put_record) && i < content->frozen; i++)
        content->log.items[i].recorded_from = publication->put_record_from;
    if (publication->scope == PUBLISH_ATTRIBUTES)
        keep_attributes(content);
    else if (keeps)
        keep(content, error);
    else
        give_up(publication, error);
    if (error != -EISDIR && error != -EEXIST && op_none(&content->only_over))
        log_loss(content, publication->why ? publication->why : cause_of(error));
    return !keeps;
}
