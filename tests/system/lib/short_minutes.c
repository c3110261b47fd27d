/* short_minutes HOST SECONDS: switches snapshots on, with minutes of that many seconds.
 *
 * It overwrites the settings, which no command does, and a node may take 10 s to read them. The
 * snapshots of that time lack versions, so write only when every node lists short minutes. */
#include <toystore/toystore.h>

#include "rules/key.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

static int status = -1;

static void put(void *arg, const struct toystore_result *result)
{
    status = (int)result->status;
    toystore_stop(arg);
}

int main(int argc, char **argv)
{
    char error[200] = "usage: short_minutes HOST SECONDS";
    struct toystore_config config;
    struct toystore *node = NULL;
    toystore_config_init(&config);
    config.pick_ports = true;
    bool ready = argc == 3 &&
                 toystore_config_set(&config, "seed", argv[1], error, sizeof error) == 0 &&
                 toystore_new(&config, &node, error, sizeof error) == 0 &&
                 toystore_start(node) == 0 && toystore_wait_ready(node, 20000) == 0;
    if (!ready) {
        fprintf(stderr, "short_minutes: %s\n", error);
        return 1;
    }
    struct buf value = {0};
    keep_settings_encode(
        &value, &(struct keep_settings){.minute_us = strtoull(argv[2], NULL, 10) * 1000000});
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = {KEY_HISTORY, sizeof KEY_HISTORY - 1},
                                       .kind = TOYSTORE_INTERNAL,
                                       .exclusive = true,
                                       .value = {value.blob->data, value.size}};
    toystore_submit(node, &request, put, node);
    toystore_free(node);
    toystore_config_free(&config);
    buf_free(&value);
    return status == TOYSTORE_OK ? 0 : 1;
}
