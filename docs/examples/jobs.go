// A producer and a worker with go-beanstalk.
// usage: jobs put TEXT | work
// Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/beanstalkd/go-beanstalk"
)

const priority = 1024

// sendEmail is the work, which must be safe to repeat.
func sendEmail(text string) error {
	if text == "fail" {
		return errors.New("the mail server refused it")
	}
	fmt.Println("sending", text)
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func work(conn *beanstalk.Conn) {
	emails := beanstalk.NewTubeSet(conn, "emails")
	errorTexts := beanstalk.NewTube(conn, "coolbeans.errors")
	for {
		id, body, err := emails.Reserve(time.Minute)
		if errors.Is(err, beanstalk.ErrTimeout) {
			continue
		}
		check(err)
		if failure := sendEmail(string(body)); failure != nil {
			_, err := errorTexts.Put(fmt.Appendf(nil, "error %d %v", id, failure), 0, 0, 0)
			check(err)
			stats, err := conn.StatsJob(id)
			check(err)
			pri, err := strconv.ParseUint(stats["pri"], 10, 32)
			check(err)
			check(conn.Release(id, uint32(pri), 0))
		} else {
			check(conn.Delete(id))
		}
	}
}

func main() {
	address := os.Getenv("QUEUE")
	if address == "" {
		address = "127.0.0.1:11300"
	}
	conn, err := beanstalk.Dial("tcp", address)
	check(err)
	if len(os.Args) == 3 && os.Args[1] == "put" {
		id, err := beanstalk.NewTube(conn, "emails").Put([]byte(os.Args[2]), priority, 0, time.Minute)
		check(err)
		fmt.Println("put", id)
		return
	}
	work(conn)
}
