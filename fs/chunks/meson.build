# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'chunks/burial.c',
  'chunks/chunk_refs.c',
  'chunks/compaction.c',
  'chunks/compaction_plan.c',
  'chunks/extent_lists.c',
  'chunks/extent_map.c',
  'chunks/extent_pages.c',
  'chunks/extents.c',
  'chunks/file_record.c',
  'chunks/firm.c',
  'chunks/link_buckets.c',
  'chunks/link_count.c',
  'chunks/links.c',
  'chunks/reclaim.c',
  'chunks/record_load.c',
  'chunks/segments.c',
]
