# What is written for people agrees with the tables and the tree.
source = meson.project_source_root()
test('man_pages', files('man_pages.sh'), suite: 'docs', args: source)
test('doc_links', files('links.sh'), suite: 'docs', args: source)
test('guides', files('guides.sh'), suite: 'docs', args: source, timeout: 120)
test('mentions', files('mentions.sh'), suite: 'docs', args: source)
test('warning_tests', files('warning_tests.py'), suite: 'docs', args: source)
test('versions', files('versions.sh'), suite: 'docs', args: source)
test('released_protocol', files('released_protocol.sh'), suite: 'docs', args: source)
test('release', files('release.sh'), suite: 'docs', args: source)
test('content_owner', files('content_owner.sh'), suite: 'docs', args: source)
test('proc_access', files('proc_access.sh'), suite: 'docs', args: source)
test('temporary_space', files('temporary_space.sh'), suite: 'docs', args: source)
test('rooms_core', files('rooms.sh'), suite: 'docs',
  args: [source, 'node/core', 'node/README.md', core_lib])
test('rooms_fs', files('rooms.sh'), suite: 'docs', args: [source, 'fs', 'fs/README.md', fs_lib])
test('skip_list', files('skip_list.sh'), suite: 'docs', args: [source, meson.project_build_root()])
test('test_list', files('test_list.py'), suite: 'docs', args: meson.project_build_root())
test('fixed_seeds', files('fixed_seeds.py'), suite: 'docs', args: meson.project_build_root())
# The linters would take the processors from tests that have deadlines.
test('lint', files('lint.sh'), suite: 'lint', args: [source, meson.project_build_root()], timeout: 1500,
     is_parallel: false)
# tests/run itself, on small projects. Each case configures one, which is too slow for the gate.
test('skips', files('skips.sh'), suite: 'runner', args: source, timeout: 120)
test('gate', files('gate.sh'), suite: 'runner', args: source, timeout: 120)
test('stages', files('stages.sh'), suite: 'runner', args: source, timeout: 120)
test('failed', files('failed.sh'), suite: 'runner', args: source, timeout: 120)
