# Puts a job and does one, anybody's, until the file STOP exists. Any error ends it.
# usage: ruby beaneater.rb NAME STOP
require 'beaneater'

$stdout.sync = true
name, stop = ARGV
queue = Beaneater.new('127.0.0.1:11300')
queue.tubes.watch!('work')
(1..).each do |n|
  break if File.exist?(stop)

  queue.tubes['work'].put("#{name}-#{n}", ttr: 600)
  puts "put #{name}-#{n}"
  job = queue.tubes.reserve
  puts "done #{job.body}"
  sleep 0.02 # the work, so that a restart is likely to find the job reserved
  job.touch
  job.delete
end
