#!/usr/bin/env python3
"""Simulates a simultaneous power loss on mounted ext4 file systems: unsynced data is lost.

Usage: power_cut.py MOUNT_POINT...

The shutdown ioctl with NOLOGFLUSH aborts the journal without writing it. That leaves what a disk that
honors flushes would hold after a power failure.
"""
import fcntl
import os
import struct
import sys

EXT4_IOC_SHUTDOWN = 0x8004587D
NOLOGFLUSH = 2

mount_points = [os.open(path, os.O_RDONLY) for path in sys.argv[1:]]
for mount_point in mount_points:
    fcntl.ioctl(mount_point, EXT4_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
