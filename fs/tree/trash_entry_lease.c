/* Claims on the entries of the trash list; see trash_entry_lease.h. */
#include "tree/trash_entry_lease.h"

#include "base/hash.h"
#include "fs/core/store/internal_record_io.h"

#include <stdlib.h>

uint64_t trash_id_new(const struct store_face *face)
{
    struct toystore_op op = face->op_new(face->arg);
    return hash64_seeded(slice_of(op.session, sizeof op.session), op.sequence) | 1;
}

void trash_claim_init(struct trash_claim *claim, const struct store_face *face,
                      const struct trash_entry *entry)
{
    *claim = (struct trash_claim){.face = *face, .entry = *entry, .owner = trash_id_new(face)};
}

/* Applies the claim's current action to `list`, and returns 0 or its error. An entry that is taken
 * moves to the end, so that one which always fails does not keep the others waiting. */
static int apply(const struct trash_claim *claim, struct trash_list *list)
{
    enum claim_action action = claim->current.action;
    struct trash_entry wanted = claim->entry, *stored = trash_list_find(list, wanted.id);
    bool is_ours = stored != NULL && stored->owner == claim->owner;
    bool is_as_seen =
        stored != NULL && stored->owner == wanted.owner && stored->beat == wanted.beat;
    if ((action == CLAIM_TAKE && !is_as_seen) ||
        ((action == CLAIM_RENEW || action == CLAIM_LAPSE) && !is_ours))
        return -ESTALE;
    wanted.owner = action == CLAIM_RELEASE ? 0 : claim->owner;
    wanted.beat = stored != NULL ? stored->beat + 1 : 0;
    if (action == CLAIM_FINISH) {
        trash_list_remove(list, wanted.id);
    } else if (stored == NULL) {
        return trash_list_add(list, &wanted) ? 0 : -EBUSY;
    } else if (action == CLAIM_TAKE) {
        trash_list_remove(list, wanted.id);
        list->entries[list->count++] = wanted;
    } else {
        *stored = wanted;
    }
    return 0;
}

/* Applies the claim's action to the encoded trash list `value`, dropping any malformed tail. */
static int claim_edit(void *arg, struct slice value, struct buf *out)
{
    struct trash_list *list = base_alloc(sizeof *list);
    trash_list_decode(value, list);
    int error = apply(arg, list);
    trash_list_encode(list, out);
    free(list);
    return error;
}

static void claim_update(struct trash_claim *claim, struct claim_request request);

static void claim_on_timer(void *arg)
{
    struct trash_claim *claim = arg;
    claim->timer = 0;
    claim_update(claim, (struct claim_request){.action = CLAIM_RENEW});
}

static void claim_on_updated(void *arg, int error, const char *why, struct slice value)
{
    struct trash_claim *claim = arg;
    struct claim_request ended = claim->current, next = claim->next;
    (void)value;
    claim->is_updating = false;
    claim->next = (struct claim_request){0};
    if (next.done != NULL)
        claim_update(claim, next);
    else if (ended.action <= CLAIM_RENEW &&
             (error == 0 || (ended.done == NULL && error != -ESTALE)))
        claim->timer = claim->face.after(claim->face.arg, TRASH_RENEWAL_MS, claim_on_timer, claim);
    if (ended.done != NULL)
        ended.done(ended.arg, error, why);
}

/* Starts an update of the trash list; durably for a copy, whose remains nothing else would find. */
static void claim_update(struct trash_claim *claim, struct claim_request request)
{
    bool is_durable = claim->entry.kind == TRASH_COPY && request.done != NULL;
    claim->current = request;
    claim->is_updating = true;
    internal_record_update(&claim->face, KEY_TRASH_LIST,
                           is_durable ? INTERNAL_RECORD_DURABLE : INTERNAL_RECORD_UNSYNCED,
                           claim_edit, claim_on_updated, claim);
}

void trash_claim_do(struct trash_claim *claim, enum claim_action action, tree_done_fn *done,
                    void *arg)
{
    struct claim_request request = {action, done, arg};
    assert(claim->next.done == NULL && !(claim->is_updating && claim->current.done != NULL));
    if (claim->timer != 0)
        claim->face.cancel(claim->face.arg, claim->timer);
    claim->timer = 0;
    if (claim->is_updating)
        claim->next = request;
    else
        claim_update(claim, request);
}
