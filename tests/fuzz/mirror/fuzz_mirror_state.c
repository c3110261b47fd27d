/* What a mirror stores: the state file, the journal, the record of the source and the names of
 * snapshots. Whatever decodes also survives encoding. */
#include "fuzz.h"

#include "client/overlay/journal.h"
#include "client/overlay/source.h"
#include "mirror/format/state.h"
#include "vfs/mirror_name.h"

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
    struct buf encoded = {0};
    if (journal_decode(bytes, &journal)) {
        bool has_head = journal_decode_head(bytes, &again);
        assert(has_head && again.mirror == journal.mirror && again.base_cut == journal.base_cut);
        journal_encode(&journal, &encoded);
        bool valid = journal_decode(buf_slice(&encoded), &again);
        assert(valid && again.cut == journal.cut && again.staged_count == journal.staged_count &&
               slice_equal(again.plan, journal.plan));
    }
    free(journal.staged);
    free(again.staged);
    buf_free(&encoded);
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

void fuzz_example(struct prng *prng, struct buf *out)
{
    static struct state state = {.mirror = 7, .directory = "two\nlines\ncut 1"};
    struct staged staged = {.entry = 3, .file.sequence = prng_next(prng)};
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
        journal_encode(&(struct journal){7, 1, 2, slice_str("plan"), &staged, 1}, out);
    else if (kind == 2)
        source_record_encode(&(struct source_record){7, {"cluster", 5}, 1, "photos"}, out);
    else
        buf_append(out, text, strlen(text));
}
