/* Uploads as real clients sent them (recorded/), one for each form of signature and payload. Only
 * HTTP's own chunking has been removed. The signed trailer is from tests/system/s3/s3client.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replay.h"

#include <stdio.h>

static const char line[] = "0123456789abcdefghijklmnopqrstuvwxyz\n";
static const char *directory;

static const struct recording {
    const char *name, *key;
    size_t lines;
    enum s3_checksum_kind checksum;
    bool presigned; /* nothing covers the body */
} recordings[] = {{"aws-sha256-crc64nvme", "a b+\xc3\xbc~.txt", 3, S3_CHECKSUM_CRC64NVME, false},
                  {"aws-unsigned-trailer", "key", 3, S3_CHECKSUM_CRC64NVME, false},
                  {"boto3-presigned-v2", "a b/\xc3\xbc", 3, S3_CHECKSUM_NONE, true},
                  {"boto3-presigned-v4", "a b/\xc3\xbc", 3, S3_CHECKSUM_NONE, true},
                  {"boto3-sha256-crc32", "key", 3, S3_CHECKSUM_CRC32, false},
                  {"boto3-sha256-sha1", "key", 3, S3_CHECKSUM_SHA1, false},
                  {"mc-signed-chunks", "key", 1800, S3_CHECKSUM_NONE, false},
                  {"mc-unsigned-trailer-crc32c", "key", 3, S3_CHECKSUM_CRC32C, false},
                  {"rclone-unsigned-md5", "key", 3, S3_CHECKSUM_NONE, false},
                  {"s3client-signed-trailer", "key", 3, S3_CHECKSUM_SHA256, false}};

static uint8_t bytes[100000];

static struct slice load(const struct recording *recording)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/%s.http", directory, recording->name);
    FILE *file = fopen(path, "rb");
    assert(file);
    size_t size = fread(bytes, 1, sizeof bytes, file);
    fclose(file);
    return slice_of(bytes, size);
}

static size_t offset_of(struct slice request, const char *text)
{
    const uint8_t *found = memmem(request.data, request.size, text, strlen(text));
    assert(found);
    return (size_t)(found - request.data);
}

static bool is_original(const struct replay *replay, const struct recording *recording)
{
    struct slice decoded = buf_slice(&replay->decoded);
    bool same = decoded.size == recording->lines * strlen(line);
    for (size_t at = 0; same && at < decoded.size; at += strlen(line))
        same = memcmp(decoded.data + at, line, strlen(line)) == 0;
    return same;
}

static enum s3_error outcome(struct slice request, int64_t now_s)
{
    struct replay replay;
    enum s3_error error = replay_all(&replay, request, now_s, 4096);
    replay_free(&replay);
    return error;
}

static void each_decodes_in_pieces_of_any_size(void **state)
{
    static const size_t sizes[] = {1, 2, 7, 64, 100000};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(recordings) * ARRAY_COUNT(sizes); i++) {
        const struct recording *recording = &recordings[i / ARRAY_COUNT(sizes)];
        struct replay replay;
        if (replay_all(&replay, load(recording), REPLAY_NOW_S, sizes[i % ARRAY_COUNT(sizes)]))
            fail_msg("%s is refused", recording->name);
        struct s3_checksum md5 = s3_checksum_of(S3_CHECKSUM_MD5, buf_slice(&replay.decoded));
        assert_true(is_original(&replay, recording));
        assert_true(s3_checksum_equal(&replay.payload.md5, &md5));
        assert_int_equal(replay.payload.checksum.kind, recording->checksum);
        assert_int_equal(replay.payload.announced, replay.decoded.size);
        assert_string_equal(replay.claim.key_id, "RECORDED");
        assert_string_equal(replay.request.key, recording->key);
        assert_null(s3_header(&replay.request, "content-encoding"));
        replay_free(&replay);
    }
}

/* A change may be harmless, such as the case of a hexadecimal digit, but never reaches the data. */
static void no_changed_or_shortened_body_is_accepted(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(recordings); i++) {
        struct slice request = load(&recordings[i]);
        size_t first = offset_of(request, "\r\n\r\n") + 4;
        for (size_t at = first; at < request.size && !recordings[i].presigned;) {
            for (int shortened = 0; shortened < 2; shortened++) {
                struct replay replay;
                bytes[at] ^= 1;
                struct slice changed = shortened ? slice_of(bytes, at) : request;
                if (replay_all(&replay, changed, REPLAY_NOW_S, 4096) == S3_OK &&
                    (!is_original(&replay, &recordings[i]) ||
                     (shortened && at + 6 < request.size))) /* only line breaks may be missing */
                    fail_msg("%s is accepted after a change at %zu", recordings[i].name, at);
                bytes[at] ^= 1;
                replay_free(&replay);
            }
            at += at < first + 200 || at + 1500 > request.size ? 1 : 997;
        }
    }
}

static void changed_signatures_and_paths_are_refused(void **state)
{
    static const char *const places[] = {"/bucket",
                                         "Signature=", "chunk-signature=", "trailer-signature:"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(recordings) * ARRAY_COUNT(places); i++) {
        struct slice request = load(&recordings[i / ARRAY_COUNT(places)]);
        const char *place = places[i % ARRAY_COUNT(places)];
        if (memmem(request.data, request.size, place, strlen(place)) == NULL)
            continue;
        uint8_t *changed = bytes + offset_of(request, place) + strlen(place);
        *changed = *changed == '0' ? '1' : '0';
        assert_int_equal(outcome(request, REPLAY_NOW_S), S3_SIGNATURE_MISMATCH);
    }
}

static void old_requests_are_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(recordings); i++) {
        struct slice request = load(&recordings[i]);
        bool presigned = recordings[i].presigned; /* for an hour */
        assert_int_equal(outcome(request, REPLAY_NOW_S + 14 * 60), S3_OK);
        assert_int_equal(outcome(request, REPLAY_NOW_S - 14 * 60), S3_OK);
        assert_int_equal(outcome(request, REPLAY_NOW_S + 16 * 60),
                         presigned ? S3_OK : S3_TIME_SKEWED);
        assert_int_equal(outcome(request, REPLAY_NOW_S + 61 * 60),
                         presigned ? S3_EXPIRED : S3_TIME_SKEWED);
    }
}

static void an_added_copy_source_is_refused(void **state)
{
    static const char added[] = "\r\nx-amz-copy-source: other/secret";
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(recordings); i++) {
        struct slice request = load(&recordings[i]);
        size_t at = offset_of(request, "\r\n\r\n");
        memmove(bytes + at + sizeof added - 1, bytes + at, request.size - at);
        memcpy(bytes + at, added, sizeof added - 1);
        enum s3_error error = outcome(slice_of(bytes, request.size + strlen(added)), REPLAY_NOW_S);
        assert_true(error == S3_ACCESS_DENIED || error == S3_SIGNATURE_MISMATCH);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_decodes_in_pieces_of_any_size),
                                       cmocka_unit_test(no_changed_or_shortened_body_is_accepted),
                                       cmocka_unit_test(changed_signatures_and_paths_are_refused),
                                       cmocka_unit_test(old_requests_are_refused),
                                       cmocka_unit_test(an_added_copy_source_is_refused)};
    assert(argc == 2);
    directory = argv[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
