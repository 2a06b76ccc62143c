cb_test(test_words SOURCES test_words.c LINK ctl_commands)
