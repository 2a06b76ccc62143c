# The roles of clients.py, with beaneater.
# usage: ruby beaneater.rb HOST:PORT[,...] TUBE work|crash|hold|produce [TIMEOUT]
require 'beaneater'
require 'io/wait'

addresses, name, role, timeout = ARGV
addresses = addresses.split(',')
$stdout.sync = true

# A read timeout, as IO#timeout is from Ruby 3.2 on. Timeout.timeout could also fire after the reply was read, and no
# server can tell that from a receipt.
TCPSocket.define_method(:readline) { wait_readable(timeout.to_i) ? super() : raise(IOError, 'timed out') } if timeout

if role == 'produce'
  queue = nil
  (0..).each do |n|
    exit if IO.select([$stdin], nil, nil, 0)
    begin
      puts 'connect ' unless queue
      queue ||= Beaneater.new(addresses.first)
      puts "put #{queue.tubes[name].put("beaneater-#{n}")[:id]} beaneater-#{n}"
    rescue StandardError
      queue&.close
      queue = nil
      addresses.rotate!
      sleep 0.02 # no busy loop while the proxy restarts
      retry
    end
  end
end

tube = Beaneater.new(addresses.first).tubes[name]
begin
  loop do
    job = tube.reserve(0)
    puts "got #{job.id} #{job.stats.reserves}"
    $stdin.gets if role == 'hold'
    Process.kill(:KILL, Process.pid) if role == 'crash' && job.body == 'poison'
    job.delete
  end
rescue Beaneater::TimedOutError
  exit
end
