/* data_disk_health: the data directory as a device: whether its writes and syncs work, and its
 * entry in the report of the disks. While it is failing, the ledger keeps syncing every second, and
 * the sync's thread makes a trial write, so that the warning ends without a client's help. */
#include <fcntl.h>
#include <stdio.h>

#include "io/store/ledger.h"

#include "base/clock.h"

enum {
    TRIAL_PAUSE_MS = SYNC_INTERVAL_MS / 2,
    SYNC_HUNG_MS = 30000 /* a sync that has run for so long counts as failing until it ends */
};

void ledger_device_note_error(struct ledger *ledger, int status)
{
    if (ledger->data == NULL || status == -EUCLEAN) /* corruption has its own warning */
        return;
    ledger_measure_room(ledger);
    if (error_is_lack_of_space(status) && ledger->room < ledger->reserve) /* merely full */
        return;
    if (write_health_note_error(&ledger->device.writes, status))
        ledger_report_soon(ledger);
    ledger_soil(ledger);
}

void ledger_device_before_sync(struct ledger *ledger)
{
    struct ledger_device *device = &ledger->device;
    device->sync_began_ms = monotonic_ms();
    device->tries = device->writes.error != 0 && monotonic_ms() >= device->next_trial_ms;
}

void ledger_device_try(struct ledger *ledger)
{
    if (ledger->device.tries)
        ledger->device.trial_status = write_trial(AT_FDCWD, ledger->data);
}

void ledger_device_after_sync(struct ledger *ledger, int status)
{
    struct ledger_device *device = &ledger->device;
    if (status < 0) {
        ledger_device_note_error(ledger, status);
    } else if (device->tries) {
        uint64_t tick_ms =
            min_u64(ledger->driver->options.core.probe_interval_ms, SYNC_INTERVAL_MS);
        device->next_trial_ms = monotonic_ms() + TRIAL_PAUSE_MS;
        if (write_health_note_trial(&device->writes, device->trial_status, tick_ms)) {
            driver_log(ledger->driver, 2, "%s: writes work again", ledger->data);
            ledger_report_soon(ledger);
        }
    }
    if (device->writes.error != 0)
        ledger_soil(ledger);
}

/* Returns the data directory's entry. A body store without pack files reports none, and keeps its
 * bodies in the database. */
static struct disk_report *find_entry(const struct ledger *ledger, struct body_report *report)
{
    for (size_t i = 0; i < body_report_devices(report); i++)
        if (report->disks[i].role != ROLE_CHUNKS)
            return &report->disks[i];
    struct disk_report *entry = &report->disks[report->disk_count + report->idle_count++];
    *entry = (struct disk_report){.role = ROLE_BOTH};
    snprintf(entry->path, sizeof entry->path, "%s", ledger->data);
    return entry;
}

void ledger_device_report(const struct ledger *ledger, const struct core_event *measured,
                          struct body_report *report)
{
    const struct write_health *writes = &ledger->device.writes;
    if (ledger->data == NULL)
        return;
    struct disk_report *entry = find_entry(ledger, report);
    entry->size = measured->room_size;
    entry->free = measured->room_free;
    entry->measure_error = measured->status;
    entry->write_errors += writes->errors;
    if (writes->error != 0)
        entry->write_error = writes->error;
    else if (ledger->sync_running && monotonic_ms() - ledger->device.sync_began_ms > SYNC_HUNG_MS)
        entry->write_error = -ETIMEDOUT;
    disk_report_explain(entry);
}
