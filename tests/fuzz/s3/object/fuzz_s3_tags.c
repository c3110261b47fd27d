/* Tags: any stored bytes give well-formed XML, and accepted tags survive the round trip. */
#include "fuzz.h"

#include "s3/object/tags.h"

#include <stdlib.h>

/* Returns the number of tags. */
static size_t through_xml(struct slice stored, struct buf *ret_stored)
{
    struct s3_xml xml;
    const char *why;
    s3_xml_begin(&xml, "Tagging");
    s3_tags_to_xml(stored, &xml);
    struct s3_element *document = s3_xml_parse(s3_xml_finish(&xml));
    assert(document != NULL);
    enum s3_error error = s3_tags_from_xml(document, S3_TAGS_MAX, ret_stored, &why);
    free(document);
    s3_xml_free(&xml);
    return error == S3_OK ? s3_tags_count(buf_slice(ret_stored)) : 0;
}

void fuzz_one(struct slice bytes)
{
    struct buf stored = {0}, again = {0};
    const char *why;
    size_t count = through_xml(bytes, &again);
    assert(count == s3_tags_count(bytes));
    if (s3_tags_from_header(bytes, &stored, &why) == S3_OK)
        assert(count <= S3_OBJECT_TAGS_MAX && slice_equal(buf_slice(&stored), buf_slice(&again)));
    else
        assert(why != NULL && stored.size == 0);
    struct s3_element *document = s3_xml_parse(bytes);
    stored.size = 0;
    if (document && s3_tags_from_xml(document, S3_TAGS_MAX, &stored, &why) == S3_OK)
        assert((s3_tags_count(buf_slice(&stored)) > 0) == (stored.size > 0));
    free(document);
    buf_free(&stored);
    buf_free(&again);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const pieces[] = {"a", "key", "=", "&", "%3C", "%C3%A9", "+", "%26", "b=c&"};
    static const char document[] = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag>"
                                   "<Tag><Key>&lt;</Key><Value/></Tag></TagSet></Tagging>";
    if (prng_chance(prng, 1, 4)) {
        buf_append(out, document, strlen(document));
        return;
    }
    for (uint64_t left = prng_below(prng, 30); left > 0; left--) {
        const char *piece = pieces[prng_below(prng, ARRAY_COUNT(pieces))];
        buf_append(out, piece, strlen(piece));
    }
}
