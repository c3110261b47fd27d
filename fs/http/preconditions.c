/* Preconditions of a request, evaluated in the order of RFC 9110, section 13.2.2.
 *
 * A write evaluates them against the file as it is, and is then bound to that state: the store
 * refuses it if the file has changed in between. Of several conditional writers one wins. */
#include "http/request_state.h"
#include "http/headers.h"
#include "fs/core/store/keys.h"

static bool reads(const struct exchange *exchange)
{
    return exchange->method == HTTP_GET || exchange->method == HTTP_HEAD;
}

bool conditions_present(const struct exchange *exchange)
{
    return exchange_header(exchange, "If-Match") || exchange_header(exchange, "If-None-Match") ||
           exchange_header(exchange, "If-Unmodified-Since");
}

bool conditions_well_formed(const struct exchange *exchange)
{
    static const char *const names[] = {"If-Match", "If-None-Match"};
    bool good = true;
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        struct buf list = {0};
        if (exchange_header_list(exchange, names[i], &list) > 0)
            good = good && tags_well_formed(buf_slice(&list));
        buf_free(&list);
    }
    return good;
}

static bool header_matches(const struct exchange *exchange, const char *name,
                           const struct vfs_result *file, bool weakly)
{
    if (file == NULL)
        return false;
    char tag[TAG_SIZE];
    struct buf list = {0};
    tag_write(&file->version, tag);
    exchange_header_list(exchange, name, &list);
    struct toystore_op named; /* perhaps without quotes */
    bool matches =
        tags_have(buf_slice(&list), slice_str(tag), weakly) ||
        (tags_read(buf_slice(&list), &named) == TAGS_VERSION && op_equal(&named, &file->version));
    buf_free(&list);
    return matches;
}

/* Parses the date in the request header `name` into *ret_seconds. Returns false if the header is
 * absent or not one valid date; it is then ignored. */
static bool header_date(const struct exchange *exchange, const char *name, int64_t *ret_seconds)
{
    struct buf list = {0};
    exchange_header_list(exchange, name, &list);
    bool valid = date_read(buf_slice(&list), ret_seconds);
    buf_free(&list);
    return valid;
}

unsigned conditions_evaluate(const struct exchange *exchange, const struct vfs_result *file)
{
    int64_t since;
    if (exchange_header(exchange, "If-Match")) {
        if (!header_matches(exchange, "If-Match", file, false))
            return 412;
    } else if (file && header_date(exchange, "If-Unmodified-Since", &since) &&
               file->attr.st_mtim.tv_sec > since) {
        return 412;
    }
    if (exchange_header(exchange, "If-None-Match")) {
        if (header_matches(exchange, "If-None-Match", file, true))
            return reads(exchange) ? 304 : 412;
    } else if (file && reads(exchange) && header_date(exchange, "If-Modified-Since", &since) &&
               file->attr.st_mtim.tv_sec <= since) {
        return 304;
    }
    return 0;
}

void conditions_bind(struct exchange *exchange, const struct vfs_result *file)
{
    const char *match = exchange_header(exchange, "If-Match");
    bool any_version =
        match && strcmp(match, "*") == 0 && exchange_header(exchange, "If-None-Match") == NULL;
    if (file == NULL)
        exchange->existing = VFS_EXCLUSIVE;
    else if (any_version)
        exchange->condition.exists = true;
    else
        exchange->condition.if_version = file->version;
}
