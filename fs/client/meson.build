# The blocking connection to a node, and what the commands, backup and mirror build on it.
# The only source that names protocol versions. Tests compile it again for an older command line.
cli_hello_source = files('remote_methods.c')
barrier_source = files('access/barrier.c')
receiver_note_decoder_sources = files('overlay/journal.c', 'overlay/source.c')
local_sync_source = files('local_sync.c')
client_sources = barrier_source + receiver_note_decoder_sources + local_sync_source + files(
  'access/parents.c',
  'change_log.c',
  'check_call.c',
  'chunk_origins.c',
  'cluster_version.c',
  'connect.c',
  'deleted_files.c',
  'dial.c',
  'directory.c',
  'directory_queue.c',
  'file_extents.c',
  'file_version.c',
  'forgotten_version.c',
  'health.c',
  'job_record.c',
  'leftovers.c',
  'lookup.c',
  'loss_guard.c',
  'loss_match.c',
  'loss_pending.c',
  'loss_record.c',
  'lost_files.c',
  'overlay/overlay_open.c',
  'overlay/overlay_read.c',
  'overlay/receivers.c',
  'progress.c',
  'remote.c',
  'remote_clock.c',
  'results.c',
  'setting.c',
  'snapshot_settings.c',
  'store_io.c',
  'version_walk.c',
  'waiting.c',
)
