/* judge: conditions, changes and the bookkeeping of a register's chain. */
#include "rules/judge.h"
#include "rules/content_version.h"
#include "rules/request_flags.h"
#include "rules/sloppy_put_in_snapshot.h"

#include <sys/stat.h>

enum { FILE_MODE_DEFAULT = S_IFREG | 0644 };

static bool no_file(const struct toystore_attributes *attributes)
{
    return attributes->file.sequence == 0;
}

/* A raw put replaces the contents and keeps the attributes. An older node also sends it for a name
 * that refers to a file record; that name becomes a separate file. */
static enum toystore_status set_value(const struct version *old, const struct judge_put *put,
                                      struct version *version)
{
    if (old && old->kind == TOYSTORE_DIRECTORY)
        return TOYSTORE_IS_DIRECTORY;
    if (old && old->kind == TOYSTORE_REFERENCE && (put->attributes.flags & PUT_INLINE_ONLY))
        return TOYSTORE_CONFLICT;
    version->kind = TOYSTORE_FILE;
    version->value = put->value;
    if (old && (old->kind == TOYSTORE_FILE || old->kind == TOYSTORE_REFERENCE))
        version->attributes = old->attributes;
    else
        version->attributes = (struct toystore_attributes){
            .mode = FILE_MODE_DEFAULT, .uid = put->attributes.uid, .gid = put->attributes.gid};
    if (old && old->kind == TOYSTORE_FILE)
        version->extra = old->extra;
    else
        version->attributes.file = (struct toystore_op){0};
    int64_t now_ns = (int64_t)put->op.time_us * 1000;
    version->attributes.size = put->value.size;
    version->attributes.mtime_ns = version->attributes.ctime_ns = now_ns;
    if (!old)
        version->attributes.atime_ns = now_ns;
    else
        content_version_advance(&version->attributes);
    return TOYSTORE_OK;
}

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Who touches a directory may say which one: another may have its name by now. */
static bool is_another(const struct version *old, const struct toystore_op *file)
{
    struct op_id wanted = op_from_public(*file), there = op_from_public(old->attributes.file);
    return wanted.sequence != 0 && !op_id_equal(&wanted, &there);
}

static enum toystore_status touch(const struct version *old, const struct judge_put *put,
                                  struct version *version)
{
    if (!old || is_another(old, &put->attributes.file))
        return TOYSTORE_NOT_FOUND;
    const struct toystore_attributes *times = &put->attributes;
    version->kind = old->kind;
    version->attributes = old->attributes;
    version->value = old->value;
    version->extra = old->extra;
    version->attributes.atime_ns = later(old->attributes.atime_ns, times->atime_ns);
    version->attributes.mtime_ns = later(old->attributes.mtime_ns, times->mtime_ns);
    version->attributes.ctime_ns = later(old->attributes.ctime_ns, times->ctime_ns);
    return TOYSTORE_OK;
}

/* Returns the visible version that the put names first, or NULL. */
static const struct version *first_named(const struct visible *visible, const struct judge_put *put)
{
    if (put->condition != TOYSTORE_IF_MATCH || put->match_count == 0)
        return NULL;
    for (size_t i = 0; i < visible->count; i++)
        if (op_id_equal(&visible->versions[i]->op, &put->match[0]))
            return visible->versions[i];
    return NULL;
}

/* The caller has chosen the attributes for one version, so the value must come from that version,
 * even if the name shows a sibling. The flags stay, and with them the content version. */
static enum toystore_status set_attributes(const struct version *old, const struct judge_put *put,
                                           struct version *version)
{
    if (!old || (old->kind != TOYSTORE_FILE && old->kind != TOYSTORE_SYMLINK))
        return TOYSTORE_CONFLICT;
    const struct toystore_attributes *from = &put->attributes;
    struct toystore_attributes *to = &version->attributes;
    version->kind = old->kind;
    version->value = old->value;
    version->extra = put->extra.size > 0 ? put->extra : old->extra;
    *to = old->attributes;
    to->mode = (to->mode & (uint32_t)S_IFMT) | (from->mode & (uint32_t)07777);
    to->uid = from->uid;
    to->gid = from->gid;
    to->atime_ns = from->atime_ns;
    to->mtime_ns = from->mtime_ns;
    to->ctime_ns = from->ctime_ns;
    if (no_file(to))
        to->file = op_to_public(old->op);
    return TOYSTORE_OK;
}

/* A put of a directory leaves its entries where they are, unless it says where that is; also one by a
 * member that has not heard yet that directories move. Those of a new one stand apart, where the
 * asker knows that, so that no path becomes a prefix twice. */
static void place_entries(const struct version *old, struct version *version)
{
    const uint32_t places = TOYSTORE_FLAG_APART | TOYSTORE_FLAG_PREFIX | TOYSTORE_FLAG_MOVING;
    struct toystore_attributes *attributes = &version->attributes;
    bool knows = (attributes->flags & TOYSTORE_FLAG_KNOWS) != 0;
    attributes->flags &= ~(uint32_t)TOYSTORE_FLAG_KNOWS;
    if (version->kind != TOYSTORE_DIRECTORY || (attributes->flags & places))
        return;
    if (old == NULL || old->kind != TOYSTORE_DIRECTORY) {
        attributes->flags |= knows ? TOYSTORE_FLAG_APART : 0;
        return;
    }
    attributes->flags |= old->attributes.flags & places;
    attributes->file = old->attributes.file;
    version->value = old->value;
}

enum toystore_status judge_change(const struct record *base, const struct judge_put *put,
                                  struct version *ret_version)
{
    struct visible visible;
    record_visible(base, &visible);
    const struct version *old = visible.count ? visible.versions[0] : NULL;
    struct version version = {.op = put->op.id, .time_us = put->op.time_us, .node = put->node};
    enum toystore_status status = TOYSTORE_OK;
    switch (put->change) {
    case TOYSTORE_SET:
        version.kind = (uint8_t)put->kind;
        version.attributes = put->attributes;
        version.value = put->value;
        version.extra = put->extra;
        place_entries(old, &version);
        break;
    case TOYSTORE_SET_VALUE:
        status = set_value(old, put, &version);
        break;
    case TOYSTORE_DELETE:
        version.kind = TOYSTORE_TOMBSTONE;
        version.extra = put->extra;
        break;
    case TOYSTORE_TOUCH:
        status = touch(old, put, &version);
        break;
    case TOYSTORE_SET_ATTRIBUTES:
        status = set_attributes(first_named(&visible, put), put, &version);
        break;
    }
    if (status != TOYSTORE_OK)
        return status;
    if (version.kind != TOYSTORE_TOMBSTONE && no_file(&version.attributes))
        version.attributes.file = op_to_public(put->op.id);
    version.checksum = version_checksum(&version);
    *ret_version = version;
    return TOYSTORE_OK;
}

static bool condition_holds(const struct record *base, const struct judge_put *put)
{
    switch (put->condition) {
    case TOYSTORE_IF_ABSENT:
        return record_absent(base);
    case TOYSTORE_IF_MATCH:
        return record_matches(base, put->match, put->match_count);
    case TOYSTORE_ALWAYS:
        break;
    }
    return true;
}

static bool named(const struct judge_put *put, const struct op_id *op)
{
    for (size_t i = 0; i < put->match_count; i++)
        if (op_id_equal(&put->match[i], op))
            return true;
    return false;
}

bool judge_whole(const struct judge_put *put)
{
    return put->condition == TOYSTORE_ALWAYS && put->change != TOYSTORE_TOUCH;
}

bool judge_own_sibling(const struct record *base, const struct judge_put *put)
{
    struct visible visible;
    if (judge_whole(put) || base->sloppy_count == 0)
        return false;
    record_visible(base, &visible);
    for (size_t i = 0; i < visible.count; i++) {
        const struct op_id *op = &visible.versions[i]->op;
        bool replaced = put->condition == TOYSTORE_ALWAYS ? i == 0 : named(put, op);
        if (visible.sloppy[i] && !replaced && op->sequence < put->op.id.sequence &&
            session_compare(&op->session, &put->op.id.session) == 0)
            return true;
    }
    return false;
}

/* protocol/tombstones.md#covered-sloppy-puts: of the base's covers those of an older era than the
 * partition was collected in are left out: what they cover is nowhere any more. */
static void cover_base(struct arena *arena, const struct version *base, const struct judge_put *put,
                       struct version *version)
{
    struct cover *kept = arena_alloc(arena, (base->cover_count + 1) * sizeof *kept);
    size_t count = 0;
    for (size_t i = 0; i < base->cover_count; i++)
        if (era_compare(base->covers[i].era, put->collected) >= 0)
            kept[count++] = base->covers[i];
    covers_add(arena, version, kept, count);
}

/* protocol/records.md#fields: the base's covers, the sloppy puts that the caller named, and their
 * covers. A put with a condition also names all visible sloppy tombstones. */
static void cover_named(struct arena *arena, const struct record *base, const struct judge_put *put,
                        struct version *version)
{
    if (base->has_register)
        cover_base(arena, &base->reg.version, put, version);
    if (put->condition == TOYSTORE_ALWAYS)
        return;
    for (size_t i = 0; i < base->sloppy_count; i++) {
        const struct version *sloppy = &base->sloppy[i].version;
        bool buried = sloppy->kind == TOYSTORE_TOMBSTONE && sloppy_visible(base, i);
        if (!buried && !(put->condition == TOYSTORE_IF_MATCH && named(put, &sloppy->op)))
            continue;
        covers_add_one(arena, version, &sloppy->op, put->era);
        for (size_t at = 0; at < sloppy->cover_count; at++) {
            struct op_id op = {sloppy->covers[at].session, sloppy->covers[at].sequence};
            /* In this era: it is needed as long as the one that it came with is on any disk. */
            covers_add_one(arena, version, &op, put->era);
        }
    }
}

/* The chain goes on from the base's register, or begins here. */
static void chain(struct arena *arena, const struct record *base, const struct judge_put *put,
                  uint8_t answer, struct record *record)
{
    record->has_register = true;
    struct reg *reg = &record->reg;
    memcpy(reg->recent, base->reg.recent, sizeof reg->recent);
    reg->recent_count = base->has_register ? base->reg.recent_count : 0;
    reg->floor = base->has_register ? base->reg.floor : 0;
    reg->born = base->has_register ? base->reg.born : put->era;
    record->sloppy = base->sloppy;
    record->sloppy_count = base->sloppy_count;
    register_take_over(arena, reg, base, put->era);
    register_remember(arena, reg, &put->op, answer, put->era);
}

void judge_unchanged(const struct record *base, const struct judge_put *put, struct record *ret)
{
    *ret = *base;
    if (base->has_register)
        return;
    ret->has_register = true;
    ret->reg = (struct reg){.born = put->era};
    ret->reg.version.checksum = version_checksum(&ret->reg.version);
}

static void refuse(struct arena *arena, const struct record *base, const struct judge_put *put,
                   enum toystore_status answer, struct judgement *ret)
{
    ret->answer = answer;
    ret->verdict = VERDICT_REFUSED;
    if (!put->again)
        return;
    ret->verdict = VERDICT_REMEMBER;
    judge_unchanged(base, put, &ret->record);
    chain(arena, base, put, (uint8_t)answer, &ret->record);
}

/* Later than the op's own session in this chain: the op was overtaken by its own asker. */
static bool remembered(const struct record *base, const struct judge_put *put,
                       struct judgement *ret)
{
    const struct recent *recent =
        base->has_register ? register_recent(&base->reg, &put->op.id) : NULL;
    if (!recent)
        return false;
    ret->verdict = VERDICT_ANSWERED;
    if (recent->sequence == put->op.id.sequence)
        ret->answer = (enum toystore_status)recent->answer;
    else if (put->again)
        ret->answer = TOYSTORE_INDETERMINATE;
    else
        ret->verdict = VERDICT_TOO_LATE;
    return true;
}

/* What stood at the name, if that was a file in chunks and this is another file, or none. */
static void note_replaced(const struct record *base, const struct version *now, struct version *ret)
{
    struct visible visible;
    record_visible(base, &visible);
    const struct version *old = visible.count ? visible.versions[0] : NULL;
    if (old == NULL || old->kind != TOYSTORE_REFERENCE)
        return;
    struct op_id before = op_from_public(old->attributes.file);
    struct op_id after = op_from_public(now->attributes.file);
    if (now->kind == TOYSTORE_REFERENCE && op_id_equal(&before, &after))
        return;
    *ret = (struct version){.op = old->op, .kind = old->kind, .attributes = old->attributes};
    ret->checksum = version_checksum(ret);
}

/* What stood there without this op: its own sloppy twin is no rival. Once the op is in the chain,
 * recent hides the twin. */
static struct record without_twin(struct arena *arena, const struct record *base,
                                  const struct op_id *op)
{
    struct record seen = *base;
    for (size_t i = 0; i < base->sloppy_count; i++) {
        if (!op_id_equal(&base->sloppy[i].version.op, op))
            continue;
        size_t behind = base->sloppy_count - i - 1;
        seen.sloppy = arena_alloc(arena, base->sloppy_count * sizeof *seen.sloppy);
        memcpy(seen.sloppy, base->sloppy, i * sizeof *seen.sloppy);
        memcpy(seen.sloppy + i, base->sloppy + i + 1, behind * sizeof *seen.sloppy);
        seen.sloppy_count--;
        break;
    }
    return seen;
}

/* Returns true if the writer of `version` had read exactly this op. A cover with a higher sequence
 * hides the op too, but says nothing about whether the op was ever stored. */
static bool has_read(const struct version *version, const struct op_id *op)
{
    for (size_t i = 0; i < version->cover_count; i++)
        if (session_compare(&version->covers[i].session, &op->session) == 0)
            return version->covers[i].sequence == op->sequence;
    return false;
}

/* An op that a version covers is never applied. Only an unconditional put that was read counts as
 * done: a sloppy writer also reads accepts that lose later (protocol/exclusive-put.md#retries). */
static bool is_covered(const struct record *base, const struct judge_put *put,
                       struct judgement *ret)
{
    const struct op_id *op = &put->op.id;
    bool covered = base->has_register && version_covers(&base->reg.version, op);
    bool read = covered && has_read(&base->reg.version, op);
    for (size_t i = 0; i < base->sloppy_count; i++) {
        const struct version *other = &base->sloppy[i].version;
        if (op_id_equal(&other->op, op))
            continue;
        covered |= version_covers(other, op);
        read |= has_read(other, op);
    }
    if (!covered)
        return false;
    bool done = read && put->condition == TOYSTORE_ALWAYS;
    ret->verdict = read || put->again ? VERDICT_ANSWERED : VERDICT_TOO_LATE;
    ret->answer = done ? TOYSTORE_OK : TOYSTORE_INDETERMINATE;
    return true;
}

/* It went on as a sloppy put, and the register without it: a coordinator that was left behind with
 * it would put it over what was acknowledged since. A sibling is what it stays. */
static bool left_behind(const struct record *base, const struct op_id *op)
{
    for (size_t i = 0; i < base->sloppy_count; i++)
        if (op_id_equal(&base->sloppy[i].version.op, op))
            return base->has_register && !sloppy_hides(&base->sloppy[i], &base->reg);
    return false;
}

/* What stood there is kept, or is to be copied first. */
static void follow_past(struct arena *arena, const struct record *base, const struct judge_put *put,
                        struct judgement *ret)
{
    static const struct old_version_rules none;
    if (!old_versions_on_put(arena, put->past ? put->past : &none, base, put->op.time_us, &ret->record.reg,
                     &ret->copy))
        ret->verdict = VERDICT_COPY;
    else
        shown_sibling_set(arena, &ret->record);
}

void judge(struct arena *arena, const struct record *shown, const struct judge_put *put,
           struct judgement *ret)
{
    struct record known = *shown;
    const struct record *base = &known;
    record_forget(arena, &known, put->collected); /* what is made of it has no cover for that */
    struct era born = base->has_register ? base->reg.born : put->era;
    uint64_t floor_us = base->has_register ? base->reg.floor : 0;
    *ret = (struct judgement){.floor_us = floor_us, .born = born};
    if (remembered(base, put, ret) || is_covered(base, put, ret))
        return;
    bool too_old =
        (base->has_register && put->op.time_us <= floor_us) || era_compare(put->op.era, born) < 0;
    if (too_old) {
        ret->verdict = VERDICT_TOO_LATE;
        return;
    }
    if (left_behind(base, &put->op.id)) {
        struct judge_put again = *put;
        again.again = true;
        refuse(arena, base, &again, TOYSTORE_CONFLICT, ret);
        return;
    }
    struct record seen = without_twin(arena, base, &put->op.id);
    if (!condition_holds(&seen, put)) {
        refuse(arena, base, put, TOYSTORE_CONFLICT, ret);
        return;
    }
    enum toystore_status status = judge_change(&seen, put, &ret->record.reg.version);
    if (status != TOYSTORE_OK) {
        refuse(arena, base, put, status, ret);
        return;
    }
    if (judge_own_sibling(&seen, put)) {
        ret->verdict = VERDICT_SESSION;
        return;
    }
    ret->verdict = VERDICT_APPLY;
    ret->answer = TOYSTORE_OK;
    note_replaced(&seen, &ret->record.reg.version, &ret->replaced);
    ret->created = record_absent(&seen) && ret->record.reg.version.kind != TOYSTORE_TOMBSTONE;
    cover_named(arena, &seen, put, &ret->record.reg.version);
    chain(arena, base, put, TOYSTORE_OK, &ret->record);
    /* Without its cover, a sloppy put that was replaced is not known again when it is tried once
     * more: its op is of an older era, and refused as such. */
    size_t covered = base->has_register ? base->reg.version.cover_count : 0;
    for (size_t i = 0; i < covered; i++)
        if (era_compare(base->reg.version.covers[i].era, put->collected) < 0 &&
            era_compare(ret->record.reg.born, put->collected) < 0)
            ret->record.reg.born = put->collected;
    follow_past(arena, base, put, ret);
}
