/* The steps of a graceful shutdown of the HTTP or the S3 server. */
#ifndef TOYSTORE_FS_HTTP_SHUTDOWN_STEPS_H
#define TOYSTORE_FS_HTTP_SHUTDOWN_STEPS_H

enum listener_step {
    LISTENER_SERVES, /* accept connections as usual; may follow any step but LISTENER_CLOSES */
    LISTENER_PAUSES, /* new clients wait in the listen queue; connections end with their request */
    LISTENER_CLOSES, /* like LISTENER_PAUSES, but new clients are refused, permanently */
    LISTENER_BREAKS  /* requests in progress are aborted */
};

#endif
