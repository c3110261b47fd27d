/* publish_during_conditional_delete: the publication step for a file record that is sealed
 * (links_seal()).
 *
 * Another client is deleting a name of the file on condition that nobody writes it, or has died
 * while doing so. That delete is conditional on the version of the entry. So the writer first puts
 * each entry again, unchanged: then either the delete fails, or the writer finds the name gone.
 * Only after that does it put the record, without the seal. */
#include "fs/core/chunks/hard_links.h"
#include "fs/core/content/publish_file_changes.h"
#include "rules/directory_delegation.h"

bool publish_must_renew(const struct publication *publication)
{
    const struct published *base = &publication->content->base;
    return base->reference && !base->name_pending &&
           (base->image.attributes.flags & FLAG_CLOSING) != 0 &&
           !op_equal(&publication->renewed_for, &base->record_op);
}

/* Returns the key of the directory entry to rewrite next: first those that the file record lists,
 * then this mount's own name for the file, which the record may not list directly. */
static struct slice current_name(const struct publication *publication)
{
    const struct content *content = publication->content;
    return publication->renew_at < content->base.name_count
               ? blob_slice(content->base.names[publication->renew_at])
               : content->key;
}

static void renew_on_counted(void *arg, int error, unsigned count)
{
    struct publication *publication = arg;
    if (error < 0)
        publish_end(publication, error);
    else if (count == 0)
        publish_end_unlinked(publication);
    else /* the file was renamed, which has changed the entry too */
        publish_next(publication, PUBLISH_RECORD);
}

static void renew_next(struct publication *publication)
{
    const struct content *content = publication->content;
    const struct published *base = &content->base;
    publication->renew_at++;
    if (publication->renew_at < base->name_count ||
        (publication->renew_at == base->name_count && !publish_lists(base, content->key))) {
        publish_next(publication, PUBLISH_RENEW);
        return;
    }
    bool has_name = publication->renewed_count > 0;
    publication->renew_at = publication->renewed_count = 0;
    publication->renewed_for = base->record_op;
    if (has_name)
        publish_next(publication, PUBLISH_RECORD);
    else
        links_settle(publication->fs, &base->file, slice_of(NULL, 0), renew_on_counted,
                     publication);
}

static void renew_on_put(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    struct content *content = publication->content;
    if (result->status == TOYSTORE_OK) {
        if (slice_equal(current_name(publication), content->key))
            content->base.name_op = result->op;
        publication->renewed_count++;
        renew_next(publication);
    } else if (result->status != TOYSTORE_CONFLICT && result->status != TOYSTORE_NOT_FOUND) {
        publish_end(publication, error_of(result));
    } else if (publish_again(publication)) {
        publish_next(publication, PUBLISH_RENEW);
    }
}

static void renew_on_read(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    struct file_name name = {.key = current_name(publication)};
    file_name_set_result(&name, result, &publication->content->base.file);
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        publish_end(publication, error_of(result));
    } else if (name.found != NAME_REFERS || result->versions[0].kind != TOYSTORE_REFERENCE) {
        renew_next(publication);
    } else {
        struct toystore_request put =
            put_of_version(name.key, &result->versions[0], &result->versions[0].op);
        fs_submit(publication->fs, &put, renew_on_put, publication);
    }
}

void publish_renew(struct publication *publication)
{
    fs_get(publication->fs, current_name(publication), 1, renew_on_read, publication);
}
