/* Decides which text may go into a bug report. Options and log lines pass allow-lists, and
 * redact_secrets() then covers a secret that was typed in the wrong place. Pure. */
#ifndef TOYSTORE_CLI_PARSE_REDACT_H
#define TOYSTORE_CLI_PARSE_REDACT_H

#include "base/buf.h"

#define REDACTED "[removed]"

enum { REDACT_MATCH_MIN = 16 };

enum option_class { OPTION_IS_UNKNOWN, OPTION_IS_FLAG, OPTION_HAS_VALUE };
/* Returns whether the node or mount option `name` is a flag, takes a value, or is unknown. No known
 * option has a secret as its value, so a bug report may show those. */
enum option_class redact_classify_option(const char *name);

enum log_format {
    LOG_OF_PROCESS, /* a process's standard error, which other programs may share */
    LOG_OF_SYSTEM,  /* a syslog file */
    LOG_OF_JOURNAL  /* the systemd journal, including systemd's lines about the node's service */
};
/* Copies toystore's own log lines to `out`, minus rejected option text, which may be secret. */
void redact_log(struct slice text, enum log_format format, struct buf *out);

/* Appends `text` to `out` with secrets redacted: the `secrets`, their prefixes of at least
 * REDACT_MATCH_MIN bytes, and words that have the form of a generated secret, password or S3 key,
 * or that may be the ID of a revoked key. */
void redact_secrets(struct slice text, const struct slice *secrets, size_t count, struct buf *out);

#endif
