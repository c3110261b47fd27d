/* chunk_body_commit: keeps a chunk's body in step with its head during an operation
 * (protocol/chunks.md#heads-and-bodies).
 *
 * Before the work function runs, records with a large value are split, so that it sees only heads.
 * The body store is asked whether it has the body, and a body that is at hand and needed is staged.
 * The commit then attaches that body, lists the body as missing, or frees it, as the resulting
 * record requires. If a body cannot be staged, its head is not written either. A witness keeps
 * only the head of a file chunk, and its body store never gets the key
 * (protocol/witnesses.md#roles). */
#include "core/members/protocol_version.h"
#include "core/replica/replica_priv.h"
#include "core/replica/snapshot_only_data.h"
#include "core/state/chunk_body_store.h"
#include "rules/chunk.h"
#include "rules/key.h"

bool replica_discards_body(const struct core *core, struct slice key)
{
    return core->config.witness && key_is_file_chunk(key);
}

static bool split(struct core *core, struct replica_op *op, struct slice *record,
                  struct slice *ret_body)
{
    size_t body_min = core->config.body_min != 0 ? core->config.body_min : BODY_SIZE_MIN;
    bool may_split = protocol_allows(core, PROTOCOL_BODIES) || key_is_coded(op->work.key);
    return may_split && chunk_split(&op->work.arena, *record, body_min, record, ret_body);
}

static void take_in_hand(struct op_body *body, struct slice head, struct slice bytes,
                         struct blob *in)
{
    body->head = head;
    body->bytes = bytes;
    body->in = in;
}

void replica_body_loaded(struct core *core, struct replica_op *op)
{
    struct slice *record = &op->work.entry.record, bytes;
    if (op->depth == REPLICA_READ || !split(core, op, record, &bytes))
        return;
    op->body.state = BODY_IN_RECORD;
    take_in_hand(&op->body, *record, bytes, op->stored);
}

/* ---- before the work ---- */

static void begin_work(struct core *core, struct replica_op *op)
{
    op->work.has_body = op->body.state == BODY_STORED || op->body.state == BODY_IN_RECORD;
    replica_work(core, op);
}

static void stage_on_done(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_op *op = pool_get(&core->replica->ops, resume.handle);
    op->body.stage_status = event->status;
    op->body.staged = event->status == 0;
    op->body.ticket = event->ticket;
    /* The head is stored alone, and the filler decides whether the body is worth the snapshots. */
    if (event->status == -EDQUOT && op->work.incoming.size > 0 && op->body.state != BODY_IN_RECORD)
        op->body.bytes = slice_of(NULL, 0);
    begin_work(core, op);
}

static bool is_tombstone(struct replica_work *work, struct slice bytes)
{
    const struct record *record =
        bytes.size <= IMMUTABLE_TOMBSTONE_MAX ? chunk_decode(&work->arena, bytes) : NULL;
    return record != NULL && record->reg.version.kind == TOYSTORE_TOMBSTONE;
}

/* Returns true if the key is sure to end as a tombstone, so that staging would be wasted. */
static bool is_doomed(const struct core *core, struct replica_work *work)
{
    return retention_is_off(&core->retention) &&
           (is_tombstone(work, work->incoming) || is_tombstone(work, work->entry.record));
}

static void stage_if_needed(struct core *core, struct replica_op *op)
{
    struct op_body *body = &op->body;
    if (!body->may_stage || body->bytes.size == 0 || body->state == BODY_STORED ||
        is_doomed(core, &op->work)) {
        begin_work(core, op);
        return;
    }
    /* The commit frees the value file, which may be durable: so must the body be. */
    unsigned converts = body->state == BODY_IN_RECORD ? BODY_DURABLE | BODY_REPLACES : 0;
    if (converts != 0) /* a conversion takes no further space */
        body->flags &= ~(unsigned)BODY_SPARES_SNAPSHOTS;
    body_stage(core, op->work.key, body->bytes, body->in, body->flags | converts,
               resume_to(stage_on_done, op->handle, 0));
}

static void check_on_done(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_op *op = pool_get(&core->replica->ops, resume.handle);
    op->body.state = event->status == 0         ? BODY_STORED
                     : event->status == -ENOENT ? BODY_UNKNOWN_TO_STORE
                                                : BODY_MISSING;
    op->work.body_is_given_up = event->status == -ENODEV;
    op->work.body_unreachable = event->status == -ENXIO || op->work.body_is_given_up;
    stage_if_needed(core, op);
}

/* Returns true if the operation is a deletion that only marks the head, because a snapshot shows
 * the chunk. Such chunks are old, so their rows in the body index are rarely cached. */
static bool leaves_body_alone(const struct core *core, struct replica_op *op)
{
    return op->body.state == BODY_NONE && (op->body.flags & BODY_DURABLE) == 0 &&
           is_tombstone(&op->work, op->work.incoming) && retained_keeps_chunk(core, &op->work);
}

void replica_body_prepare(struct core *core, struct replica_op *op)
{
    struct replica_work *work = &op->work;
    struct op_body *body = &op->body;
    struct slice bytes;
    if (op->depth == REPLICA_READ) {
        replica_work(core, op);
        return;
    }
    if (body->may_stage && split(core, op, &work->incoming, &bytes)) {
        if (body->state != BODY_IN_RECORD)
            take_in_hand(body, work->incoming, bytes, work->incoming_in);
    }
    if (replica_discards_body(core, work->key)) {
        replica_work(core, op);
        return;
    }
    bool may_have_body = work->damaged || body->state == BODY_MISSING ||
                         (body->state != BODY_IN_RECORD && chunk_body_size(work->entry.record) > 0);
    if (!may_have_body) {
        stage_if_needed(core, op);
    } else if (leaves_body_alone(core, op)) {
        body->state = BODY_UNCHECKED;
        begin_work(core, op);
    } else {
        body_check(core, work->key, body->flags & BODY_DURABLE,
                   resume_to(check_on_done, op->handle, 0));
    }
}

/* ---- after the work ---- */

static bool same_body(struct replica_work *work, struct slice head, struct slice other_head)
{
    if (slice_equal(head, other_head))
        return true;
    const struct record *a = chunk_decode(&work->arena, head);
    const struct record *b = chunk_decode(&work->arena, other_head);
    return a != NULL && b != NULL && a->chunk.body_size == b->chunk.body_size &&
           a->reg.version.checksum == b->reg.version.checksum;
}

/* Returns true if the body store has the body, lists it as missing, or was not asked. */
static bool store_may_know(const struct op_body *body)
{
    return body->state == BODY_STORED || body->state == BODY_MISSING ||
           body->state == BODY_UNCHECKED;
}

static void change_body(struct replica_op *op, enum body_change_kind kind)
{
    batch_body(&op->work.batch, kind, op->work.key, op->body.ticket);
    op->work.write = op->work.write || !op->work.drop;
    op->work.has_body = kind == BODY_ATTACH;
    op->body.wanted = kind == BODY_WANT || kind == BODY_RENEW || kind == BODY_SHARE;
    op->body.staged = op->body.staged && kind != BODY_ATTACH;
    op->body.state = kind == BODY_ATTACH ? BODY_STORED : op->body.state;
}

/* A clone's body may be here already, under another key. */
static void want_body(struct replica_op *op)
{
    struct slice origin = chunk_decode(&op->work.arena, op->work.entry.record)->chunk.origin;
    change_body(op, origin.size > 0 ? BODY_SHARE : BODY_WANT);
    if (origin.size > 0)
        op->work.batch.body.origin = blob_copy(origin);
}

/* Adds to the commit the body change that the key's resulting head needs: attaches the staged body,
 * or lists the body as missing. Returns an error if the body is at hand but cannot be stored. */
static int follow_head(struct replica_op *op)
{
    struct replica_work *work = &op->work;
    struct op_body *body = &op->body;
    bool in_hand = body->bytes.size > 0 && same_body(work, work->entry.record, body->head);
    bool replaced = chunk_body_size(op->before) > 0 && body->state != BODY_IN_RECORD &&
                    !same_body(work, work->entry.record, op->before);
    int stage_error = body->stage_status != 0 ? body->stage_status : -EIO;
    if (in_hand && body->staged)
        change_body(op, BODY_ATTACH);
    else if (in_hand && body->state == BODY_IN_RECORD)
        return work->write ? stage_error : 0;
    else if (in_hand && (body->state != BODY_STORED || replaced))
        return stage_error;
    else if (replaced)
        change_body(op, BODY_RENEW);
    else if (!store_may_know(body))
        want_body(op);
    return 0;
}

int replica_body_collect(struct core *core, struct replica_op *op)
{
    struct replica_work *work = &op->work;
    struct op_body *body = &op->body;
    int status = 0;
    if (op->depth == REPLICA_READ || replica_discards_body(core, work->key))
        return 0;
    if (!work->drop && chunk_body_size(work->entry.record) > 0)
        status = follow_head(op);
    else if (store_may_know(body) && (work->drop || !work->damaged))
        change_body(op, BODY_REMOVE);
    if (body->staged)
        body_unstage(core, body->ticket);
    work->unconverted = body->state == BODY_IN_RECORD && !work->write && !work->drop;
    return status;
}

void replica_body_init(struct replica_op *op, const struct replica_incoming *incoming)
{
    op->work.incoming = incoming->record;
    op->work.incoming_in = incoming->in;
    op->body.may_stage = true;
    op->body.flags = (incoming->durable ? BODY_DURABLE : 0) |
                     (incoming->background ? BODY_BACKGROUND : 0) |
                     (incoming->is_urgent ? 0 : BODY_SPARES_SNAPSHOTS);
    op->body.state = incoming->listed ? BODY_MISSING : BODY_NONE;
    if (incoming->body.size == 0)
        return;
    take_in_hand(&op->body, incoming->record, incoming->body, incoming->in);
    op->work.incoming = slice_of(NULL, 0);
}
