/* loss_guard: see loss_guard.h. */
#include "cli/client/loss_guard.h"

#include "cli/client/loss_record.h"

#include <stdio.h>
#include <stdlib.h>

enum { DEADLINE_MS = 10000 };

enum toystore_status loss_guard_find(struct cli *cli, unsigned long long *ret_number)
{
    struct loss_list *record = base_alloc(sizeof *record);
    uint64_t at_us = remote_at_us(cli->remote);
    remote_be_at(cli->remote, 0);
    enum toystore_status status = loss_record_read(cli->remote, DEADLINE_MS, record);
    remote_be_at(cli->remote, at_us);
    *ret_number = 0;
    for (size_t i = 0; status == TOYSTORE_OK && i < record->count; i++)
        if (loss_next_path(&record->items[i], NULL) == NULL)
            *ret_number = record->items[i].number;
    loss_list_clear(record);
    free(record);
    return status;
}

int loss_guard_check(struct cli *cli, const char *copy)
{
    unsigned long long number;
    enum toystore_status status = loss_guard_find(cli, &number);
    if (status != TOYSTORE_OK) {
        fprintf(stderr,
                "toystore: refused: cannot read the record of losses, so the %s could take lost "
                "files for deleted ones: %s; see toystore status, and try again\n",
                copy,
                status == TOYSTORE_STOPPING && *remote_error(cli->remote)
                    ? remote_error(cli->remote)
                    : toystore_status_meaning(status));
        return EXIT_NO_QUORUM;
    }
    if (number == 0)
        return EXIT_DONE;
    fprintf(stderr,
            "toystore: refused: loss %llu of this cluster names no files, so the %s would take "
            "lost files for deleted ones, and may have their only copies. See toystore losses, "
            "restore the missing files from the %s first, and then run: toystore losses "
            "--acknowledge %llu\n",
            number, copy, copy, number);
    return EXIT_NO;
}
