/* What a mirror stores: the state file, the journal, the record of the source and the names of
 * snapshots. Whatever decodes also survives encoding. */
#include "fuzz.h"

#include "client/overlay/mirror_journal.h"
#include "client/overlay/mirror_source_identity.h"
#include "fuzz_space.h"
#include "mirror/format/sender_state.h"
#include "vfs/mirror_snapshot_name.h"

#include <stdlib.h>

static void check_state(struct slice bytes)
{
    static struct state state;
    struct buf encoded = {0};
    if (!state_decode(bytes, &state))
        return;
    state_encode(&state, &encoded);
    assert(slice_equal(buf_slice(&encoded), bytes));
    buf_free(&encoded);
}

static void check_journal(struct slice bytes)
{
    struct journal journal, again = {0};
    struct scratch_buf input = fuzz_space_copy(bytes), plan = {.scratch = fuzz_space()},
                       encoded = plan;
    struct buf room = {0};
    uint64_t plan_at, again_at;
    if (journal_decode(&input, &journal, &plan_at)) {
        bool has_head = journal_decode_head(bytes, &again);
        assert(has_head && again.mirror == journal.mirror && again.base_cut == journal.base_cut);
        scratch_buf_copy(&plan, &input, plan_at);
        journal_encode(&journal, &plan, &encoded);
        bool valid = journal_decode(&encoded, &again, &again_at);
        assert(valid && again.cut == journal.cut && again.staged.count == journal.staged.count &&
               slice_equal(scratch_buf_read(&encoded, again_at, SIZE_MAX, &room),
                           slice_of(bytes.data + plan_at, bytes.size - plan_at)));
    }
    scratch_rows_free(&journal.staged);
    scratch_rows_free(&again.staged);
    scratch_buf_free(&input);
    scratch_buf_free(&plan);
    scratch_buf_free(&encoded);
    buf_free(&room);
}

static void check_source(struct slice bytes)
{
    static struct source_record record, again;
    struct buf encoded = {0};
    if (!source_record_decode(bytes, &record))
        return;
    source_record_encode(&record, &encoded);
    bool valid = source_record_decode(buf_slice(&encoded), &again);
    assert(valid && source_digest(&again.source) == source_digest(&record.source) &&
           again.overwritten_cut == record.overwritten_cut &&
           strcmp(again.directory, record.directory) == 0);
    buf_free(&encoded);
}

static void check_name(struct slice bytes)
{
    char *text = base_string(bytes), again[SNAPSHOT_NAME_SIZE_MAX + 1];
    struct mirror_name name;
    uint32_t receiver;
    if (mirror_name_parse(text, &name)) {
        mirror_name_format(&name, again);
        assert(strcmp(text, again) == 0 && strpbrk(name.label, "\"\\\n") == NULL);
    }
    if (mirror_part_parse(text, &name, &receiver)) {
        mirror_part_format(&name, receiver, again);
        assert(strcmp(text, again) == 0 && !mirror_name_parse(text, &name));
    }
    free(text);
}

void fuzz_one(struct slice bytes)
{
    if (bytes.size == 0)
        return;
    check_state(bytes);
    check_journal(bytes);
    check_source(bytes);
    check_name(bytes);
}

static void make_journal(struct prng *prng, struct buf *out)
{
    struct journal journal = {7, 1, 2, journal_new_staged(fuzz_space())};
    struct scratch_buf plan = fuzz_space_copy(slice_str("plan")), bytes = {.scratch = fuzz_space()};
    scratch_rows_add(&journal.staged,
                     &(struct staged){.entry = 3, .file.sequence = prng_next(prng)});
    journal_encode(&journal, &plan, &bytes);
    fuzz_space_take(&bytes, out);
    scratch_buf_free(&plan);
    scratch_rows_free(&journal.staged);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static struct state state = {.mirror = 7, .directory = "two\nlines\ncut 1"};
    struct mirror_name name = mirror_name_of("photos/\"quoted\" and very long");
    char text[SNAPSHOT_NAME_SIZE_MAX + 1];
    uint64_t kind = prng_below(prng, 4);
    state.digest = prng_next(prng);
    name.mirror = name.cut = (uint32_t)prng_next(prng);
    if (prng_below(prng, 2) == 0)
        mirror_name_format(&name, text);
    else
        mirror_part_format(&name, (uint32_t)prng_next(prng), text);
    if (kind == 0)
        state_encode(&state, out);
    else if (kind == 1)
        make_journal(prng, out);
    else if (kind == 2)
        source_record_encode(&(struct source_record){7, {"cluster", 5}, 1, "photos"}, out);
    else
        buf_append(out, text, strlen(text));
}
