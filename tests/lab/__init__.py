"""The lab runs real kubeadm clusters on one machine, for end-to-end tests and for manual work.

    lab = Lab(Spec(control_planes=3, workers=3))  # or Lab.current()
    with lab.hold("who"):  # blocks the commands of other users
        lab.up()
        lab.run("cp1", "uname -r")

With a full cache, `up` takes one to two minutes on two cores. Compiling a minor version takes five to seven more.
timings.jsonl in the lab's state directory records how long each part took.
"""
