/* The entry that the intent record of a rename stands for (protocol/directory-rename.md#steps). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "rules/rename_intent.h"

enum { MOVE = 10, CLAIM = 11, SOURCE = 12, ANOTHER = 13 };

/* The fields of a stored record. */
struct stored {
    unsigned state;
    uint64_t op, move, claim;
    uint32_t comes_kind, comes_flags;
    size_t cut; /* bytes missing at the end of the value */
};

static struct arena arena;

static struct slice encode_entry(const struct standing *entry)
{
    struct buf out = {0};
    standing_encode(&out, entry);
    struct slice bytes = arena_copy(&arena, buf_slice(&out));
    buf_free(&out);
    return bytes;
}

static bool decode_as(struct stored stored, enum toystore_kind kind, uint32_t flags,
                      struct rename_end *ret)
{
    struct buf value = {0};
    struct standing here = {.kind = TOYSTORE_FILE, .value = slice_str("here")};
    struct standing comes = {.kind = stored.comes_kind ? stored.comes_kind : TOYSTORE_DIRECTORY,
                             .attributes.flags = stored.comes_flags,
                             .value = slice_str("comes")};
    moving_encode(&value, &(struct moving){.state = stored.state,
                                           .move.sequence = stored.move,
                                           .claim.sequence = stored.claim,
                                           .other = slice_str("other"),
                                           .here = encode_entry(&here),
                                           .comes = encode_entry(&comes)});
    struct toystore_version version = {.op.sequence = stored.op,
                                       .kind = kind,
                                       .attributes.flags = flags,
                                       .value = slice_to_public(buf_slice(&value))};
    version.value.size -= stored.cut;
    struct toystore_result result = {
        .status = TOYSTORE_OK, .versions = &version, .version_count = 1};
    bool decoded = rename_intent_decode(&result, &arena, ret);
    buf_free(&value);
    return decoded;
}

static bool decode(struct stored stored, struct rename_end *ret)
{
    return decode_as(stored, TOYSTORE_DIRECTORY, TOYSTORE_FLAG_MOVING, ret);
}

static void assert_outcome(const struct rename_end *end, const struct rename_end *source,
                           enum rename_outcome outcome)
{
    const char *shown = outcome == RENAME_COMMITTED ? "comes" : "here";
    assert_int_equal(rename_intent_resolve(end, source), outcome);
    assert_true(slice_equal(rename_intent_entry(end, source)->value, slice_str(shown)));
}

static void the_old_name_decides_by_itself(void **state)
{
    (void)state;
    struct rename_end end;
    assert_true(decode((struct stored){.state = MOVING_BEGUN, .op = SOURCE, .move = MOVE}, &end));
    assert_true(slice_equal(end.other, slice_str("other")));
    assert_outcome(&end, NULL, RENAME_PENDING);
    assert_true(decode((struct stored){MOVING_DONE, SOURCE, MOVE, .claim = CLAIM}, &end));
    assert_outcome(&end, NULL, RENAME_COMMITTED);
}

static void a_claim_counts_only_if_its_source_names_it(void **state)
{
    (void)state;
    static const struct {
        struct stored source;
        enum rename_outcome outcome;
    } cases[] = {
        {{MOVING_DONE, SOURCE, MOVE, .claim = CLAIM}, RENAME_COMMITTED},
        {{MOVING_DONE, SOURCE, MOVE, .claim = ANOTHER}, RENAME_VOID},
        {{MOVING_DONE, SOURCE, ANOTHER, .claim = CLAIM}, RENAME_VOID},
        {{MOVING_BEGUN, SOURCE, MOVE, .claim = CLAIM}, RENAME_PENDING},
        {{MOVING_BEGUN, SOURCE, ANOTHER, .claim = CLAIM}, RENAME_VOID},
        {{MOVING_CLAIM, SOURCE, MOVE, .claim = CLAIM}, RENAME_VOID},
    };
    struct rename_end claim, source;
    assert_true(decode((struct stored){.state = MOVING_CLAIM, .op = CLAIM, .move = MOVE}, &claim));
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        assert_true(decode(cases[i].source, &source));
        assert_outcome(&claim, &source, cases[i].outcome);
    }
    struct toystore_result absent = {.status = TOYSTORE_NOT_FOUND};
    assert_true(rename_intent_decode(&absent, NULL, &source));
    assert_outcome(&claim, &source, RENAME_VOID);
}

static void only_a_flagged_directory_is_an_intent_record(void **state)
{
    (void)state;
    struct stored stored = {MOVING_DONE, SOURCE, MOVE, .claim = CLAIM};
    struct rename_end end;
    assert_true(decode_as(stored, TOYSTORE_FILE, TOYSTORE_FLAG_MOVING, &end));
    assert_int_equal(end.state, MOVING_NONE);
    assert_true(decode_as(stored, TOYSTORE_DIRECTORY, TOYSTORE_FLAG_PREFIX, &end));
    assert_int_equal(end.state, MOVING_NONE);
}

static void malformed_records_are_refused(void **state)
{
    (void)state;
    static const struct stored cases[] = {
        {.state = MOVING_NONE},
        {.state = MOVING_CLAIM + 1},
        {.state = MOVING_DONE, .cut = 1},
        {.state = MOVING_BEGUN, .comes_kind = TOYSTORE_INTERNAL + 1},
        {.state = MOVING_DONE, .comes_flags = TOYSTORE_FLAG_MOVING},
    };
    struct rename_end end;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        assert_false(decode(cases[i], &end));
        assert_int_equal(end.state, MOVING_NONE);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_old_name_decides_by_itself),
        cmocka_unit_test(a_claim_counts_only_if_its_source_names_it),
        cmocka_unit_test(only_a_flagged_directory_is_an_intent_record),
        cmocka_unit_test(malformed_records_are_refused),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
