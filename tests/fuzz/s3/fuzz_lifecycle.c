/* Lifecycle rules, and the record of their daily run. Rules that are accepted must be written in a
 * form that is accepted again and means the same, and must expire nothing while paused. */
#include "fuzz.h"

#include "s3/lifecycle/daily_run_record.h"
#include "s3/lifecycle/rules.h"

static int64_t expiry_of(const struct lifecycle *rules, enum lifecycle_kind kind)
{
    struct slice tags = slice_str("k=v");
    struct lifecycle_subject subject = {kind, "logs/a", 100, &tags, 1800000000, 3};
    int64_t at_s = lifecycle_judge(rules, &subject, LIFECYCLE_DAY_S).at_s;
    assert(at_s == LIFECYCLE_NEVER || lifecycle_reaches(rules, kind, "logs/"));
    return at_s;
}

static void check_written(const struct lifecycle *rules, bool paused)
{
    struct lifecycle again;
    struct s3_xml xml;
    const char *why;
    lifecycle_write(rules, paused, &xml);
    assert(lifecycle_parse(s3_xml_finish(&xml), &again, &why) == S3_OK);
    for (enum lifecycle_kind kind = 0; kind <= LIFECYCLE_UPLOAD; kind++)
        assert(expiry_of(&again, kind) == (paused ? LIFECYCLE_NEVER : expiry_of(rules, kind)));
    lifecycle_free(&again);
    s3_xml_free(&xml);
}

void fuzz_one(struct slice bytes)
{
    struct lifecycle rules;
    struct daily_record record;
    const char *why;
    char text[400];
    if (lifecycle_parse(bytes, &rules, &why) == S3_OK) {
        check_written(&rules, false);
        check_written(&rules, true);
    }
    lifecycle_free(&rules);
    daily_record_decode(bytes, &record);
    daily_record_claim(&record, 1, (struct daily_time){1800000000, 1800000000, LIFECYCLE_DAY_S});
    daily_record_describe(&record, "", text, sizeof text);
}

static void append_one_of(struct prng *prng, const char *const *texts, size_t count,
                          struct buf *out)
{
    const char *text = texts[prng_below(prng, count)];
    buf_append(out, text, strlen(text));
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const starts[] = {"<Rule><Status>Enabled</Status>",
                                         "<Rule><ID>a</ID><Status>Disabled</Status>"};
    static const char *const filters[] = {
        "<Filter/>", "<Prefix>logs/</Prefix>",
        ("<Filter><And><Prefix>l</Prefix><Tag><Key>k</Key><Value>v</Value></Tag>"
         "<ObjectSizeLessThan>101</ObjectSizeLessThan></And></Filter>")};
    static const char *const actions[] = {
        "<Expiration><Days>3</Days></Expiration></Rule>",
        "<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration></Rule>",
        "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays><NewerNoncurrentVersions>2"
        "</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>",
        "<AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation>"
        "</AbortIncompleteMultipartUpload></Rule>"};
    static const char open[] = "<LifecycleConfiguration>", close[] = "</LifecycleConfiguration>";
    if (prng_below(prng, 10) == 0) {
        daily_record_encode(&(struct daily_record){.day = 20833, .state = DAILY_RUNNING}, out);
        return;
    }
    buf_append(out, open, strlen(open));
    for (uint64_t count = 1 + prng_below(prng, 3); count > 0; count--) {
        append_one_of(prng, starts, ARRAY_COUNT(starts), out);
        append_one_of(prng, filters, ARRAY_COUNT(filters), out);
        append_one_of(prng, actions, ARRAY_COUNT(actions), out);
    }
    buf_append(out, close, strlen(close));
}
