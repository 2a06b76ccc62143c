# The roles of clients.py, with beaneater. usage: ruby beaneater.rb HOST:PORT TUBE work|crash|hold|produce
require 'beaneater'

address, name, role = ARGV
$stdout.sync = true

if role == 'produce'
  tube = nil
  (0..).each do |n|
    exit if IO.select([$stdin], nil, nil, 0)
    begin
      tube ||= Beaneater.new(address).tubes[name]
      puts "put #{tube.put("beaneater-#{n}")[:id]} beaneater-#{n}"
    rescue StandardError
      tube = nil
      sleep 0.02 # no busy loop while the proxy restarts
      retry
    end
  end
end

tube = Beaneater.new(address).tubes[name]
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
