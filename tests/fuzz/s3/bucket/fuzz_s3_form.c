/* Upload forms: the result does not depend on the pieces in which the body arrives. */
#include "examples.h"

#include "s3/bucket/form_parser.h"

static enum s3_error parse(struct slice body, size_t piece_size, struct buf *out)
{
    struct s3_form form;
    enum s3_error error = s3_form_begin(&form, slice_str("multipart/form-data; boundary=xy"));
    for (bool last = false; error == S3_OK && !last;) {
        struct slice piece = slice_of(body.data, min_size(piece_size, body.size)), file;
        last = piece.size == body.size;
        if (!last)
            body = slice_of(body.data + piece.size, body.size - piece.size);
        error = s3_form_feed(&form, piece, last, &file);
        assert(file.size == 0 || form.filename != NULL);
        buf_append(out, file.data, file.size);
    }
    assert((error == S3_OK) == (form.why == NULL));
    for (size_t i = 0; i < form.count; i++) {
        add(out, form.fields[i].name);
        add(out, form.fields[i].value);
    }
    if (error == S3_OK)
        add(out, form.filename);
    s3_form_free(&form);
    return error;
}

void fuzz_one(struct slice bytes)
{
    struct buf whole = {0}, pieces = {0};
    enum s3_error error = parse(bytes, SIZE_MAX, &whole);
    assert(parse(bytes, 1 + bytes.size % 13, &pieces) == error);
    assert(error != S3_OK || slice_equal(buf_slice(&whole), buf_slice(&pieces)));
    buf_free(&whole);
    buf_free(&pieces);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const names[] = {"key", "\"Policy\"",
                                        "file; filename=\"c:\\a\"\r\nContent-Type: a/b", "submit"};
    static const char *const values[] = {"a", "\r\n", "--", "\r\n--x", "${filename}", "\xc3\xa9"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        add(out, "--xy\r\nContent-Disposition: form-data; name=");
        add(out, names[i]);
        add(out, "\r\n\r\n");
        for (uint64_t left = prng_below(prng, 5); left > 0; left--)
            ADD_ONE_OF(prng, out, values);
        add(out, "\r\n");
    }
    add(out, "--xy--\r\n");
}
