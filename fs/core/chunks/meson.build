# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'core/chunks/burial.c',
  'core/chunks/chunk_refs.c',
  'core/chunks/compaction.c',
  'core/chunks/compaction_plan.c',
  'core/chunks/extent_lists.c',
  'core/chunks/extent_map.c',
  'core/chunks/extent_pages.c',
  'core/chunks/extents.c',
  'core/chunks/file_record.c',
  'core/chunks/firm.c',
  'core/chunks/link_buckets.c',
  'core/chunks/link_count.c',
  'core/chunks/links.c',
  'core/chunks/reclaim.c',
  'core/chunks/record_load.c',
  'core/chunks/segments.c',
]
