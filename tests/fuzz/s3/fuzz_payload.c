/* The body of an upload and the headers that describe it. The result does not depend on the pieces
 * in which the body arrives. */
#include "pieces.h"

#include "s3/replay.h"

static enum s3_error decode(struct replay *replay, struct slice bytes, size_t piece_size)
{
    if (!replay_head(replay, bytes))
        return replay->head.error;
    replay->signer = (struct s3_signer){.time = "20261226T142012Z", .scope = "scope"};
    return replay_body(replay, piece_size);
}

void fuzz_one(struct slice bytes)
{
    struct replay whole, pieces;
    enum s3_error first = decode(&whole, bytes, bytes.size + 1), second = decode(&pieces, bytes, 3);
    assert((first == S3_OK) == (second == S3_OK) && whole.decoded.size <= bytes.size);
    if (first == S3_OK) {
        uint64_t announced = whole.payload.announced;
        assert(slice_equal(buf_slice(&whole.decoded), buf_slice(&pieces.decoded)));
        assert(announced == S3_SIZE_UNKNOWN || announced == whole.decoded.size);
    }
    replay_free(&whole);
    replay_free(&pieces);
}

/* The signatures are those of "123456789" and of the last chunk, for the signer above. */
#define SIGNED_CHUNKS                                                                              \
    "9;chunk-signature=effd6aa877cfd8f75236bf9196e1132cc0ae5a5a0dcc16e1c5eb51df23137fcf\r\n"       \
    "123456789\r\n"                                                                                \
    "0;chunk-signature=a7ca915bbb7e744c11559a686c03ce28c6250ca2310b5593b260674cb24de3f5\r\n"

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const forms[] = {
        "Content-MD5: JfnnlDI7RTiF9RgfG2JNCw==\r\nx-amz-checksum-crc32: y/Q5Jg==\r\n\r\n123456789",
        ("x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER\r\n"
         "x-amz-trailer: x-amz-checksum-crc32\r\n\r\n"
         "4\r\n1234\r\n5\r\n56789\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n\r\n"),
        ("x-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD\r\n\r\n" SIGNED_CHUNKS "\r\n"),
        ("x-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER\r\n"
         "x-amz-trailer: x-amz-checksum-crc32\r\n\r\n" SIGNED_CHUNKS
         "x-amz-checksum-crc32:y/Q5Jg==\r\nx-amz-trailer-signature:"
         "56d05de662475dc59176e7a71239446939f57caba558d7c1cbb0de4fa7d1b43f\r\n\r\n")};
    static const char *const sizes[] = {"", "x-amz-decoded-content-length: 9\r\n"};
    add_text(out, "PUT /b/k HTTP/1.1\r\nTransfer-Encoding: chunked\r\n");
    ADD_ONE(prng, out, sizes);
    ADD_ONE(prng, out, forms);
}
