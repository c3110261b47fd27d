/* admission: who may ask.
 *
 * A web page of somebody else must not use a visitor's browser to read or change what is stored
 * here. Its requests name its own host (a name that it had pointed here), or say where they come
 * from; both are looked at before anything is done. With a secret each request wants the password
 * that follows from it, or one that is for a directory, or for reading alone. */
#include "http/exchange.h"
#include "http/headers.h"
#include "rules/right.h"

#include <arpa/inet.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A number is no name that somebody else could have pointed here. Neither is one of the
 * certificate: browsers speak HTTPS only with who has a certificate for the name that they know. */
static bool is_own(const struct admission *admission, const char *host)
{
    uint8_t number[16];
    char own[256] = "";
    if (inet_pton(AF_INET, host, number) == 1 || inet_pton(AF_INET6, host, number) == 1)
        return true;
    gethostname(own, sizeof own - 1);
    return strcasecmp(host, "localhost") == 0 || strcasecmp(host, own) == 0 ||
           strcasecmp(host, admission->host) == 0 ||
           credentials_name(&admission->credentials, host);
}

/* Who asks is no page, or one of this server; a form counts as its page. */
static bool is_from_here(const struct exchange *exchange, const char *host)
{
    const char *origin = exchange_header(exchange, "Origin");
    const char *site = exchange_header(exchange, "Sec-Fetch-Site");
    const char *mode = exchange_header(exchange, "Sec-Fetch-Mode");
    bool looks = exchange->method == HTTP_GET || exchange->method == HTTP_HEAD;
    if (origin && !origin_is(slice_str(origin), slice_str(host)))
        return false;
    bool foreign = site && (strcmp(site, "cross-site") == 0 || strcmp(site, "same-site") == 0);
    return !foreign ||
           (looks && mode && strcmp(mode, "navigate") == 0); /* a link that is followed */
}

static bool is_password(struct slice given, const char *password)
{
    return password && given.size == strlen(password) &&
           CRYPTO_memcmp(given.data, password, given.size) == 0;
}

/* The password of the cluster, by any name; or that of a right, by the right's name. */
static bool knows_password(const struct admission *admission, const struct exchange *exchange,
                           struct right *ret_right, bool *ret_limited)
{
    const char *header = exchange_header(exchange, "Authorization");
    struct buf name = {0}, given = {0};
    bool knows = false, gives = header && password_read(slice_str(header), &name, &given);
    for (unsigned i = 0; gives && i < admission->password_count; i++)
        knows |= is_password(buf_slice(&given), admission->passwords[i]);
    *ret_limited = gives && !knows && right_read(buf_slice(&name), ret_right);
    for (unsigned i = 0; *ret_limited && i < admission->password_count; i++) {
        char *password = right_password(admission->rights[i], buf_slice(&name));
        knows |= is_password(buf_slice(&given), password);
        free(password);
    }
    buf_free(&name);
    buf_free(&given);
    return knows;
}

/* Of .toystore/ he sees the tree of files alone; the form of POST / names a file in its body. */
static bool may(const struct right *right, const struct exchange *exchange)
{
    bool looks = exchange->method == HTTP_GET || exchange->method == HTTP_HEAD;
    const char *path = exchange->path;
    size_t tree = strlen(HTTP_TREE);
    if (looks && strncmp(path, HTTP_TREE, tree) == 0)
        path += tree;
    size_t size = strlen(path);
    if (looks && size > 0 && path[size - 1] == '/') /* a directory */
        size--;
    return right_allows(right, !looks, slice_of(path, size));
}

static void refuse(const struct right *right, struct exchange *exchange)
{
    if (right->size == 0)
        reply_problem(exchange, 403, "this password allows only reading files");
    else
        reply_problem(exchange, 403, "this password allows only %s below %.*s/",
                      right->writes ? "access" : "reading", (int)right->size,
                      (const char *)right->below);
}

bool admission_check(const struct admission *admission, struct exchange *exchange)
{
    const char *named = exchange->host;
    char host[HOST_SIZE] = "";
    struct right right;
    bool limited = false;
    if (named && !host_read(slice_str(named), host)) {
        reply_problem(exchange, 400, "the Host header must be HOST or HOST:PORT");
    } else if (named && !is_own(admission, host)) {
        reply_problem(exchange, 421,
                      "%.100s is not a name of this node; use its IP address or host name", host);
    } else if (!is_from_here(exchange, named ? named : "")) {
        reply_problem(exchange, 403, "requests from pages of other sites are refused");
    } else if (admission->password_count > 0 &&
               !knows_password(admission, exchange, &right, &limited)) {
        reply_problem(
            exchange, 401,
            "authentication failed; `toystore secret --http` prints the password, and the "
            "user name if it is not toystore");
        reply_header(exchange, "WWW-Authenticate", "Basic realm=\"toystore\", charset=\"UTF-8\"");
    } else if (limited && !may(&right, exchange)) {
        refuse(&right, exchange);
    }
    return exchange->response == NULL;
}
