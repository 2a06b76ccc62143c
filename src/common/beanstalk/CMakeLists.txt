# The blocking beanstalkd client of the tool and of --migrate-from.
cb_library(cb_beanstalk SOURCES beanstalk.c beanstalk_source.c beanstalk_stats.c LINK cb_sys cb_base)
