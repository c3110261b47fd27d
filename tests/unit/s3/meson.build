foreach name, args : {'recorded': [meson.current_source_dir() / 'recorded'], 'text': []}
  test('s3_' + name, executable('test_s3_' + name, 'test_' + name + '.c',
    include_directories: include, link_with: s3_text_lib, dependencies: cmocka),
    args: args, suite: 'unit', timeout: 60)
endforeach
subdir('bucket')
subdir('object')
