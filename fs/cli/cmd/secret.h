/* secret: the options of `toystore secret`; see secret.c. */
#ifndef TOYSTORE_CLI_CMD_SECRET_H
#define TOYSTORE_CLI_CMD_SECRET_H

#include <stdbool.h>

struct secret_wanted {
    const char *client; /* directory for a new client key and certificates, or NULL */
    bool http;          /* true to print the HTTP password */
    bool metrics;       /* true to limit the HTTP password to metrics and health */
    bool reads_only;    /* true to make the certificate or password read-only */
    /* Directory to which the certificate or password is limited; NULL: no limit. */
    const char *below;
};

#endif
