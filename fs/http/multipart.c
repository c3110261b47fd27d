/* Parses the syntax of a multipart/form-data body; see multipart.h. */
#include "http/multipart.h"

#include "http/headers.h"

#include <strings.h>

bool multipart_begin(struct multipart *ret, struct slice type)
{
    struct slice boundary;
    if (!header_is(type, "multipart/form-data") || !header_parameter(type, "boundary", &boundary) ||
        boundary.size == 0 || boundary.size > MULTIPART_BOUNDARY_MAX)
        return false;
    *ret = (struct multipart){"\r\n--", 4 + boundary.size};
    memcpy(ret->delimiter + 4, boundary.data, boundary.size);
    return true;
}

bool multipart_skip_preamble(const struct multipart *multipart, struct slice *rest)
{
    struct slice preamble;
    size_t size = multipart->delimiter_size - 2; /* without a preamble, it lacks CR and LF */
    if (rest->size < size || memcmp(rest->data, multipart->delimiter + 2, size) != 0)
        return multipart_take_content(multipart, rest, &preamble);
    *rest = slice_of(rest->data + size, rest->size - size);
    return true;
}

bool multipart_is_end(struct slice text)
{
    return text.size >= 2 && memcmp(text.data, "--", 2) == 0;
}

bool multipart_take_headers(struct slice *rest, struct slice *ret_headers)
{
    struct slice padding;
    if (!text_take_before(rest, slice_str("\r\n\r\n"), ret_headers))
        return false;
    ret_headers->size += 2; /* the last line keeps its CR and LF */
    return text_take_before(ret_headers, slice_str("\r\n"), &padding);
}

bool multipart_next_disposition(struct slice *headers, struct slice *ret_line)
{
    static const char name[] = "Content-Disposition:";
    while (text_take_before(headers, slice_str("\r\n"), ret_line))
        if (ret_line->size >= strlen(name) &&
            strncasecmp((const char *)ret_line->data, name, strlen(name)) == 0)
            return true;
    return false;
}

bool multipart_take_content(const struct multipart *multipart, struct slice *rest,
                            struct slice *ret)
{
    return text_take_before(rest, slice_of(multipart->delimiter, multipart->delimiter_size), ret);
}
