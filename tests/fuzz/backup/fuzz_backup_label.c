/* The label of an archive and the settings of a directory: whatever decodes survives encoding. */
#include "fuzz.h"

#include "backup/format/archive_label.h"

static bool settings_equal(const struct directory_settings *a, const struct directory_settings *b)
{
    return a->quota_bytes == b->quota_bytes && a->quota_files == b->quota_files &&
           memcmp(a->class, b->class, sizeof a->class) == 0;
}

void fuzz_one(struct slice bytes)
{
    struct label label = {0}, again = {0};
    struct directory_settings settings;
    struct buf text = {0};
    label_decode(bytes, &label);
    if (label.state == LABEL_VALID) {
        label_encode(&text, &label);
        label_decode(buf_slice(&text), &again);
        assert(again.state == LABEL_VALID && settings_equal(&label.top, &again.top));
        assert(!again.has_wrong_hash);
        assert(label.link.chain == 0 || memcmp(&label.link, &again.link, sizeof label.link) == 0);
    } else if (directory_settings_decode(bytes, &settings)) {
        directory_settings_encode(&text, &settings);
        bool valid = directory_settings_decode(buf_slice(&text), &again.top);
        assert(valid && settings_equal(&settings, &again.top));
    }
    buf_free(&text);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct label label = {
        .link = {.chain = prng_next(prng), .number = 3, .id = prng_next(prng)},
        .has_settings = true,
        .top = {.quota_bytes = prng_next(prng), .class = {(uint8_t)prng_below(prng, 3)}}};
    struct stat parent = {.st_mode = (mode_t)prng_below(prng, ACCESSPERMS), .st_uid = 1};
    label.has_barriers = true;
    barriers_add(&label.barriers_above, &parent, slice_of(NULL, 0));
    for (uint64_t id = prng_below(prng, 2 * FOLLOWS_MAX); id <= 2 * FOLLOWS_MAX; id++)
        chain_link_allow(&label.link, id);
    if (prng_below(prng, 2) == 0)
        label_encode(out, &label);
    else
        directory_settings_encode(out, &label.top);
}
