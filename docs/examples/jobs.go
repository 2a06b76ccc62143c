// A producer and a worker with go-beanstalk: see ../applications/workers.md.
// usage: jobs put RECIPIENT,... [DELAY] | work
// Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/beanstalkd/go-beanstalk"
)

const (
	priority = 100
	ttr      = time.Minute
)

// sendEmail is the work, which must be safe to repeat.
func sendEmail(recipient string) error {
	if recipient == "fail" {
		return errors.New("the mail server refused it")
	}
	fmt.Println("sending", recipient)
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func run(conn *beanstalk.Conn, id uint64, body string) error {
	for _, recipient := range strings.Split(body, ",") {
		if err := sendEmail(recipient); err != nil {
			return err
		}
		check(conn.Touch(id)) // restarts the TTR
	}
	return nil
}

func work(conn *beanstalk.Conn) {
	emails := beanstalk.NewTubeSet(conn, "emails")
	errorTexts := beanstalk.NewTube(conn, "coolbeans.errors")
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	for running.Err() == nil {
		id, body, err := emails.Reserve(2 * time.Second) // so that an idle worker notices SIGTERM
		if errors.Is(err, beanstalk.ErrTimeout) {
			continue
		}
		check(err)
		if failure := run(conn, id, string(body)); failure != nil {
			fmt.Printf("job %d failed: %v\n", id, failure)
			_, err := errorTexts.Put(fmt.Appendf(nil, "error %d %v", id, failure), 0, 0, 0)
			check(err)
			stats, err := conn.StatsJob(id)
			check(err)
			pri, err := strconv.ParseUint(stats["pri"], 10, 32)
			check(err)
			check(conn.Release(id, uint32(pri), 0)) // the tube's policy delays and limits the retries
		} else {
			check(conn.Delete(id))
		}
	}
}

func put(conn *beanstalk.Conn, body string, options []string) {
	var delay time.Duration
	if len(options) > 0 {
		seconds, err := strconv.Atoi(options[0])
		check(err)
		delay = time.Duration(seconds) * time.Second
	}
	id, err := beanstalk.NewTube(conn, "emails").Put([]byte(body), priority, delay, ttr)
	check(err)
	fmt.Println("put", id)
}

func main() {
	address := os.Getenv("QUEUE")
	if address == "" {
		address = "127.0.0.1:11300"
	}
	conn, err := beanstalk.Dial("tcp", address)
	check(err)
	if len(os.Args) >= 3 && os.Args[1] == "put" {
		put(conn, os.Args[2], os.Args[3:])
	} else {
		work(conn)
	}
}
