/* The records of a bucket's settings and of the trusted clock: what decodes must encode to bytes
 * that decode again, and no time in them may overflow. */
#include "fuzz.h"

#include "vfs/bucket_settings.h"
#include "vfs/trusted_expiry_clock.h"

void fuzz_one(struct slice bytes)
{
    struct bucket_settings settings;
    struct clock_record record;
    struct clock_estimate estimate = {0};
    struct buf out = {0};
    if (bucket_settings_decode(bytes, &settings)) {
        bucket_settings_encode(&settings, &out);
        assert(bucket_settings_decode(buf_slice(&out), &settings));
    } else if (clock_record_decode(bytes, &record)) {
        static const int64_t walls[] = {INT64_MIN, 0, INT64_C(1800000000000000000), INT64_MAX};
        for (size_t i = 0; i < ARRAY_COUNT(walls); i++) {
            clock_record_advance(&record, &estimate, (i + 1) << 40, walls[i]);
            struct trusted_time time = trusted_time_of(&record, walls[i]);
            assert(time.earliest_ns <= time.latest_ns);
            assert(trusted_time_of_stamp(&time, walls[i]) >= 0);
        }
        clock_record_confirm(&record, 1);
        clock_record_encode(&record, &out);
        assert(clock_record_decode(buf_slice(&out), &record));
    }
    buf_free(&out);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct clock_record record = {.passed_ns = (int64_t)prng_below(prng, UINT64_C(9) << 59),
                                  .setback_count =
                                      prng_below(prng, TRUSTED_CLOCK_SETBACKS_MAX + 1)};
    struct bucket_settings settings = {.versioning = BUCKET_VERSIONING_ENABLED,
                                       .object_lock = true,
                                       .default_mode = RETENTION_COMPLIANCE,
                                       .default_days = 30,
                                       .lifecycle = slice_of("<Rule/>", prng_below(prng, 8))};
    for (size_t i = 0; i < record.setback_count; i++)
        record.setbacks[i] = (struct clock_setback){0, record.passed_ns, record.passed_ns};
    if (prng_below(prng, 2))
        clock_record_encode(&record, out);
    else
        bucket_settings_encode(&settings, out);
}
