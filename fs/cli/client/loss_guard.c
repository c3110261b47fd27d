/* loss_guard: see loss_guard.h. */
#include "cli/client/loss_guard.h"

#include "cli/client/loss_record.h"

#include <stdio.h>
#include <stdlib.h>

enum { DEADLINE_MS = 10000 };

static int judge(const struct loss_list *record, const char *copy)
{
    for (size_t i = record->count; i-- > 0;) {
        const struct loss *loss = &record->items[i];
        unsigned long long number = loss->number;
        if (loss_next_path(loss, NULL) != NULL)
            continue;
        fprintf(stderr,
                "toystore: refused: loss %llu of this cluster names no files, so the %s would take "
                "lost files for deleted ones, and may have their only copies. See toystore losses, "
                "restore the missing files from the %s first, and then run: toystore losses "
                "--acknowledge %llu\n",
                number, copy, copy, number);
        return EXIT_NO;
    }
    return EXIT_DONE;
}

int loss_guard_check(struct cli *cli, const char *copy)
{
    struct loss_list *record = base_alloc(sizeof *record);
    uint64_t at_us = remote_at_us(cli->remote);
    remote_be_at(cli->remote, 0);
    enum toystore_status status = loss_record_read(cli->remote, DEADLINE_MS, record);
    remote_be_at(cli->remote, at_us);
    if (status != TOYSTORE_OK)
        fprintf(stderr,
                "toystore: refused: cannot read the record of losses, so the %s could take lost "
                "files for deleted ones: %s; see toystore status, and try again\n",
                copy,
                status == TOYSTORE_STOPPING && *remote_error(cli->remote)
                    ? remote_error(cli->remote)
                    : toystore_status_meaning(status));
    int exit_status = status == TOYSTORE_OK ? judge(record, copy) : EXIT_NO_QUORUM;
    loss_list_clear(record);
    free(record);
    return exit_status;
}
